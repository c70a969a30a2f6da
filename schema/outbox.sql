-- Written by `npm run schema` from sql/postgres. To change it, add a migration.

-- From 0002_outbox.sql
-- Without check constraints: the server reads them anew for each INSERT, which is in the path of every work. Rows that
-- cannot be read go to the quarantine.
create table :schema.outbox (
  -- Written with the row; the owner of the lane publishes in seq order (I8). From 0.
  lane smallint not null,
  -- Taken when the row is inserted, after the locks of the work: order of one key's writers is order of seq.
  -- Cache must stay 1, else a session draws numbers in advance and the order is lost.
  seq bigint not null generated always as identity,
  -- The message's id on every send (R23).
  id uuid not null,
  topic text not null,
  ordering_key text,
  -- Exactly what goes on the wire; base64 when it is not text. Never jsonb, which rewrites what it is given.
  payload text not null,
  -- text, base64
  encoding text not null,
  content_type text not null,
  -- JSON object of strings.
  headers text not null,
  created_at timestamptz not null default clock_timestamp(),
  constraint outbox_pkey primary key (lane, seq)
) with (autovacuum_vacuum_scale_factor=0.02, autovacuum_vacuum_threshold=5000);

-- From 0002_outbox.sql
-- Published messages, kept only when the relay is told to. No unique index: it is written in the hot path.
create table :schema.outbox_history (
  lane smallint not null,
  seq bigint not null,
  id uuid not null,
  topic text not null,
  ordering_key text,
  payload text not null,
  encoding text not null,
  content_type text not null,
  headers text not null,
  created_at timestamptz not null,
  published_at timestamptz not null default clock_timestamp()
);

-- From indexes/outbox_history_id.sql
-- why:      finds a published message by its id.
create index outbox_history_id on :schema.outbox_history (id);

-- From 0002_outbox.sql
create index outbox_history_published on :schema.outbox_history using brin (published_at);

-- From 0050_outbox_kept.sql
-- Copies of the messages that Debezium could not get, until they are inserted again. No relay of any release reads this table.
create table :schema.outbox_kept (
  lane smallint not null,
  seq bigint not null,
  id uuid not null,
  topic text not null,
  ordering_key text,
  payload text not null,
  encoding text not null,
  content_type text not null,
  headers text not null,
  created_at timestamptz not null,
  -- The slot that its process has named.
  slot text,
  -- With the id, because a moved database may draw a seq again.
  constraint outbox_kept_pkey primary key (lane, seq, id)
);

-- From 0002_outbox.sql
-- Who may publish a lane's rows, and until when. One row a lane, rewritten with every settled batch.
create table :schema.outbox_lane (
  lane smallint not null,
  -- Random id of the relay that holds the lane; null = handed back.
  owner uuid,
  -- Raised by every acquisition; compared in every statement that changes something for the lane.
  fence bigint not null default 0,
  lease_until timestamptz,
  -- Owners in a row that ended without handing the lane back and without settling anything.
  deaths integer not null default 0,
  -- The row that is published alone because owners died, and when it was claimed (SC38).
  alone_seq bigint,
  alone_fence bigint,
  alone_claims timestamptz[] not null default '{}'::timestamptz[],
  -- A relay without a lane asks the owner of many for this one.
  wanted_by uuid,
  wanted_until timestamptz,
  -- The cluster whose rows these are: a copy of the database must not publish the original's messages.
  system_identifier bigint,
  constraint outbox_lane_pkey primary key (lane),
  constraint outbox_lane_lane_check check (lane >= 0)
) with (fillfactor=20, autovacuum_vacuum_scale_factor=0, autovacuum_vacuum_threshold=500);

-- From 0002_outbox.sql
-- Rows that cannot be published now: a failing message (next_at says when it is tried again), and behind it the
-- later rows of its ordering key (next_at null). seq is kept, so that they return to their place (SC29).
create table :schema.outbox_parked (
  lane smallint not null,
  seq bigint not null,
  id uuid not null,
  topic text not null,
  ordering_key text,
  payload text not null,
  encoding text not null,
  content_type text not null,
  headers text not null,
  created_at timestamptz not null,
  parked_at timestamptz not null default clock_timestamp(),
  attempts integer not null default 0,
  next_at timestamptz,
  -- returned, refused, unconfirmed, behind (waits for an earlier row of its key), redriven.
  reason text not null,
  last_error text,
  constraint outbox_parked_pkey primary key (lane, seq),
  constraint outbox_parked_reason check (reason = any (array['returned'::text, 'refused'::text, 'unconfirmed'::text, 'behind'::text, 'redriven'::text]))
);

-- From 0002_outbox.sql
create index outbox_parked_due on :schema.outbox_parked (lane, next_at) where next_at is not null;

-- From 0017_inspection.sql
create index outbox_parked_id on :schema.outbox_parked (id);

-- From 0002_outbox.sql
create index outbox_parked_key on :schema.outbox_parked (lane, ordering_key, seq) where ordering_key is not null;

-- From 0002_outbox.sql
-- Rows that a person must look at. Never removed by age.
create table :schema.outbox_quarantine (
  lane smallint not null,
  seq bigint not null,
  id uuid not null,
  topic text not null,
  ordering_key text,
  payload text not null,
  encoding text not null,
  content_type text not null,
  headers text not null,
  created_at timestamptz not null,
  quarantined_at timestamptz not null default clock_timestamp(),
  attempts integer not null default 0,
  -- invalid (the broker can never take it), undecodable (this row cannot be read), poison (it kills its relay).
  reason text not null,
  last_error text,
  -- JSON: what happened before (claims, attempts, errors), for the person who looks.
  history text not null default '{}'::text,
  -- Later rows of its key wait until it is redriven or discarded (stopKeyOnQuarantine).
  stops_key boolean not null default false,
  constraint outbox_quarantine_pkey primary key (lane, seq),
  constraint outbox_quarantine_reason check (reason = any (array['invalid'::text, 'undecodable'::text, 'poison'::text]))
);

-- From 0002_outbox.sql
create index outbox_quarantine_age on :schema.outbox_quarantine (quarantined_at);

-- From 0002_outbox.sql
create index outbox_quarantine_id on :schema.outbox_quarantine (id);

-- From 0002_outbox.sql
create index outbox_quarantine_stops on :schema.outbox_quarantine (lane, ordering_key) where stops_key;

-- From 0050_outbox_kept.sql
-- The slots that Debezium reads, as processes have last seen them. PostgreSQL keeps no history of a slot's position.
create table :schema.outbox_slot (
  name text not null,
  -- Its confirmed_flush_lsn, and when a process first saw that.
  "position" pg_lsn not null,
  moved_at timestamptz not null default clock_timestamp(),
  -- The half minutes since then in which messages were added, and the last of them.
  rounds integer not null default 0,
  round_at timestamptz not null default clock_timestamp(),
  constraint outbox_slot_pkey primary key (name)
);

-- From 0005_job.sql
-- Stores a job in the caller's own transaction. The lock is the one of the key, which every kind of attempt takes or asks
-- for: somebody who has it may or may not commit, so nobody knows yet whether the job exists (B27).
-- stored, exists, busy, ended (it is not the transaction that asked for p_xid).
-- OLDER RELEASES ONLY: this release does not call it.
create or replace function :schema.enqueue(p_xid text, p_id uuid, p_key_lock bigint,
    p_token uuid, p_fingerprint_mode :schema.operation_fingerprint_mode, p_fingerprint_key text,
    p_fingerprint bytea, p_scope text, p_kind text, p_version integer, p_payload text, p_delay_ms bigint)
  returns text
  language plpgsql
as $function$
declare
  v_expires_at timestamptz;
begin
  if pg_catalog.current_setting('transaction_read_only') = 'on' then
    raise exception 'read-only' using errcode = 'EO005';
  end if;
  if pg_catalog.pg_current_xact_id_if_assigned() is distinct from p_xid::xid8 then
    return 'ended';
  end if;
  if not pg_catalog.pg_try_advisory_xact_lock(p_key_lock) then
    return 'busy';
  end if;
  select expires_at into v_expires_at from :schema.operation where id = p_id;
  if found then
    if v_expires_at > pg_catalog.clock_timestamp() then
      return 'exists';
    end if;
    delete from :schema.operation where id = p_id and expires_at <= pg_catalog.clock_timestamp();
  end if;
  insert into :schema.operation (id, token, state, fingerprint_mode, fingerprint_key, fingerprint, scope,
    outcome_version, expires_at, fence, due_at, claims, failures, kind, kind_version, payload)
  values (p_id, p_token, 'processing', p_fingerprint_mode, p_fingerprint_key, p_fingerprint,
    p_scope, 0, 'infinity', 0,
    case when p_kind is not null then pg_catalog.clock_timestamp() + p_delay_ms * interval '1 millisecond' end,
    0, 0, p_kind, p_version, p_payload)
  on conflict (id) do nothing;
  return case when found then 'stored' else 'exists' end;
end
$function$;

-- From 0021_moves.sql
-- Whether every visible row is on disk. Aurora refuses these functions, and false only costs the relay one statement.
create or replace function :schema.log_is_flushed()
  returns boolean
  language plpgsql
as $function$
begin
  return pg_catalog.pg_current_wal_flush_lsn() >= pg_catalog.pg_current_wal_insert_lsn();
exception when others then
  return false;
end
$function$;

-- From 0050_outbox_kept.sql
-- Why Debezium would not get a row that is inserted into the outbox now: missing, lost or unpublished. Null if it would, and
-- unchecked if this role cannot see that. Each transaction with messages for Debezium calls it, so it reads no view of all tables.
--
-- PostgreSQL does not record which publication a slot reads, so without a name every slot of this database counts, and a lost one
-- comes first. A slot has no confirmed position while it is being made, and skips the transactions that commit meanwhile. A
-- temporary one ends with its session. Only the plug-in pgoutput reads publications.
create or replace function :schema.outbox_gap(p_slot text, p_is_on_standby boolean,
    out r_gap text, out r_slot text)
  returns record
  language plpgsql
  set enable_seqscan to 'on'
as $function$
declare
  v_is_lost boolean;
  v_plugin text;
begin
  if not p_is_on_standby then
    select slot_name, wal_status = 'lost', plugin into r_slot, v_is_lost, v_plugin
      from pg_catalog.pg_replication_slots
      where database = pg_catalog.current_database() and not temporary and confirmed_flush_lsn is not null
        and slot_name = coalesce(p_slot, slot_name)
      order by wal_status = 'lost' desc nulls last, plugin = 'pgoutput' desc
      limit 1;
    r_gap := case when not found then 'missing' when v_is_lost then 'lost' end;
    if r_gap is not null or v_plugin <> 'pgoutput' then
      return;
    end if;
  end if;
  perform from pg_catalog.pg_publication as p
    where p.pubinsert and (p.puballtables or p.oid in (
      select prpubid from pg_catalog.pg_publication_rel where prrelid = ':schema.outbox'::regclass));
  -- PostgreSQL 14 lacks this catalog.
  if not found and pg_catalog.current_setting('server_version_num')::integer >= 150000 then
    perform from pg_catalog.pg_publication as p
      where p.pubinsert and p.oid in (
        select pnpubid from pg_catalog.pg_publication_namespace where pnnspid = ':schema'::regnamespace);
  end if;
  r_gap := case when not found then 'unpublished' end;
exception when insufficient_privilege then
  r_gap := 'unchecked';
end
$function$;

-- From 0050_outbox_kept.sql
-- A function, because some libraries get our statements inside a WITH, where they cannot have a WITH that writes.
create or replace function :schema.outbox_keep(p_row :schema.outbox, p_slot text)
  returns boolean
  language plpgsql
as $function$
begin
  insert into :schema.outbox_kept (lane, seq, id, topic, ordering_key, payload, encoding, content_type, headers, created_at, slot)
  values (p_row.lane, p_row.seq, p_row.id, p_row.topic, p_row.ordering_key, p_row.payload, p_row.encoding, p_row.content_type,
    p_row.headers, p_row.created_at, p_slot);
  return true;
end
$function$;

-- From 0064_poll_floors.sql
-- The first parked row of a lane that is due, or else the present. inbox_front explains the rest.
create or replace function :schema.outbox_parked_front(p_lane smallint, p_floor_ms double precision,
    out r_entries bigint, out r_oldest_at timestamptz)
  returns record
  language plpgsql
  set plan_cache_mode to 'force_generic_plan'
  set enable_seqscan to 'off'
  set enable_bitmapscan to 'off'
  set enable_sort to 'off'
  set jit to 'off'
as $function$
declare
  v_index regclass := pg_catalog.to_regclass(pg_catalog.pg_typeof(null:: :schema.outbox_parked)::text || '_due');
  v_floor timestamptz := coalesce(pg_catalog.to_timestamp(p_floor_ms / 1000), '-infinity');
  v_now timestamptz := pg_catalog.clock_timestamp();
begin
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index);
  select next_at into r_oldest_at from :schema.outbox_parked
  where lane = p_lane and next_at between v_floor and v_now
  order by next_at limit 1;
  r_entries := pg_catalog.pg_stat_get_xact_tuples_returned(v_index) - r_entries;
  r_oldest_at := coalesce(r_oldest_at, v_now);
end
$function$;
