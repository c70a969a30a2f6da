-- The SQL for the findings of a drill. Each region is named after its section in docs/operate/drill-findings.md.
-- $1 is the delivery's idempotency key, event id or message id.

-- #region tables
create table handled (id text primary key, request_hash text, status int, body jsonb, at timestamptz default now());
create table orders (id serial primary key, ref text, state text default 'new');
create table claims (id text primary key, attempt int not null default 1, until timestamptz, done boolean default false);
create table outbox (id text primary key, body jsonb, sent_at timestamptz);
-- #endregion

-- #region repeat-not-recognized
begin;
insert into handled (id) values ($1) on conflict do nothing;
-- Do the work here, but only if that inserted a row.
commit;
-- #endregion

-- #region missing-unique-index
create unique index on orders (ref);
insert into orders (ref) values ($1) on conflict (ref) do nothing returning id;
-- #endregion

-- #region read-then-write
begin;
select state from orders where ref = $1 for update;
-- Do the work here, but only if the state is 'new'.
update orders set state = 'paid' where ref = $1;
commit;
-- #endregion

-- #region key-without-scope
create table handled_by (owner text, id text, primary key (owner, id));
-- #endregion

-- #region key-without-payload-check
insert into handled (id, request_hash) values ($1, 'the hash') on conflict do nothing;
select request_hash from handled where id = $1; -- If it differs, respond with 422.
-- #endregion

-- #region short-retention
delete from handled where at < now() - interval '90 days';
-- #endregion

-- #region swallowed-error
begin;
savepoint statistics;
update orders set state = 'counted' where ref = $1;
rollback to savepoint statistics; -- Only if the update failed.
commit;
-- #endregion

-- #region answer-not-replayed
update handled set status = 201, body = '{"id": 7}' where id = $1;
select status, body from handled where id = $1; -- For a repeat.
-- #endregion

-- #region claim-without-a-lease
insert into claims (id, until) values ($1, now() + interval '30 seconds')
on conflict (id) do update set until = excluded.until, attempt = claims.attempt + 1
  where claims.until < now() and not claims.done
returning attempt;
-- #endregion

-- #region expired-lock
begin;
update claims set done = true where id = $1 and attempt = 1 and not done;
-- Do the work here, but only if that changed a row.
commit;
-- #endregion

-- #region publish-outside-the-transaction
begin;
-- Do the work here.
insert into outbox (id, body) values ($1, '{"type": "order.created"}');
commit;
-- #endregion
