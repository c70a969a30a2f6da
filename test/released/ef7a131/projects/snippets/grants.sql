-- The rights of the application on tables that exist already.
-- #region grants
grant usage on schema effectively_once to shop_app;
grant select, insert, update, delete on all tables in schema effectively_once to shop_app;
grant usage on all sequences in schema effectively_once to shop_app;
-- #endregion
