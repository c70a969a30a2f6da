-- Only `migrate` writes these two tables. Run this as their owner, after the first `migrate`.
-- #region revoke
revoke insert, update, delete on effectively_once.migration, effectively_once.secret from shop_app;
-- #endregion
