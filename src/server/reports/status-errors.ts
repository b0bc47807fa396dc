/**
 * A member adds this to the `errors` of its status while it knows of damage in its `db`. Unlike a
 * page of HTTP, a status can be read on the same connection as a snapshot.
 */
export const DAMAGED_DATABASE_ERROR = "walnut: db is damaged";
