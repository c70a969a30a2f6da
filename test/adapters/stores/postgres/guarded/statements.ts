/** The statements from which ./same-as-plain.heavy.test.ts draws its programs. To add a feature, add its rows and tables here. */

export const TABLES = `
  create table notes (id int, tenant text default current_setting('app.tenant', true), author text default current_user);
  create table parents (id int primary key);
  create table children (parent int references parents deferrable initially deferred);
  create table seats (id int unique deferrable initially immediate);
  create table invoices (id int, cents int);
  create table lines (invoice int, cents int);
  create sequence firings;
  create function close_invoice() returns trigger language plpgsql as $$ begin
    perform nextval('firings');
    update invoices set cents = (select sum(cents) from lines where invoice = new.id) where id = new.id;
    insert into notes (id) values (new.id);
    insert into children values (-new.id);
    insert into parents values (-new.id);
    return null; end $$;
  create constraint trigger closing after insert on invoices deferrable initially deferred
    for each row execute function close_invoice();
  create function enter(tenant text) returns text language sql as $$ select set_config('app.tenant', tenant, true) $$;
  create function log_in(tenant text) returns text language sql as $$ select enter(tenant) $$;
  create function stay(tenant text) returns text language sql return set_config('app.tenant', tenant, false);
  create function claim(name text, value text) returns text language sql as $$ select set_config(name, value, true) $$;
  create function demote() returns void language plpgsql as $$ begin set local role pg_monitor; end $$;
  grant all on all tables in schema public to pg_monitor;
  grant all on firings to pg_monitor`

export const NAMES: readonly string[] = ['children', 'parents', 'seats', 'notes', 'invoices', 'lines']

export const ROWS: string = `select ${NAMES.map((name) => `array(select replace(t::text, '""', '') from ${name} t order by 1) as ${name}`).join()}`

export const SETTINGS = `select coalesce(current_setting('app.tenant', true), '') as tenant, current_user::text as role,
  coalesce(current_setting('app.claims', true), '') as claims, current_setting('timezone') as zone`

export interface Statement {
  /** `n` is new for each step. `last` is the `n` of the client's latest statement with that `tag`. */
  readonly call: (n: number, last: number) => string | readonly [text: string, values: readonly unknown[]]
  /** It is skipped unless the client has sent one with this `tag`. */
  readonly follows?: string
  readonly tag?: string
  readonly writes?: true
  /** The row of the guide's table that limits where it behaves as on the plain pool. */
  readonly limit?: 'deferred' | 'shared rows' | 'shared objects' | 'discards objects'
  /** How often it is drawn; default 1. */
  readonly weight?: number
}

const deferred = { writes: true, limit: 'deferred' } as const

export const STATEMENTS: Readonly<Record<string, Statement>> = {
  note: { call: (n) => ['insert into notes (id) values ($1)', [n]], writes: true, weight: 4 },
  fail: { call: () => 'select 1 / 0', weight: 2 },
  'read settings': { call: () => SETTINGS, weight: 6 },
  'read rows': { call: () => ROWS, limit: 'shared rows', weight: 2 },

  invoice: { call: (n) => `insert into invoices values (${n})`, tag: 'invoice', weight: 3, ...deferred },
  line: { call: (n, last) => `insert into lines values (${last}, ${n})`, follows: 'invoice', weight: 2, ...deferred },
  child: { call: (n) => `insert into children values (${n})`, tag: 'child', ...deferred },
  parent: { call: (_, last) => `insert into parents values (${last})`, follows: 'child', weight: 3, ...deferred },
  'double seat': { call: (n) => `insert into seats values (${n}), (${n})`, tag: 'seat', ...deferred },
  'free seat': { call: (_, last) => `delete from seats where id = ${last}`, follows: 'seat', ...deferred },
  'all deferred': { call: () => 'set constraints all deferred', limit: 'deferred' },
  'all immediate': { call: () => 'set constraints all immediate', limit: 'deferred' },

  set: { call: (n) => `/* a tag */ SET app.tenant TO 't${n}'`, weight: 2 },
  'set local': { call: (n) => `set local "app.tenant" = 't${n}'`, weight: 2 },
  'bound session': { call: (n) => ['select set_config($1, $2, $3)', ['app.tenant', `t${n}`, false]] },
  'bound local': { call: (n) => ['select set_config($1, $2, $3)', ['app.tenant', `t${n}`, true]] },
  'local with false': { call: (n) => `select set_config('app.claims', '{"admin": false, "n": ${n}}', true)` },
  'local by function': { call: (n) => `select log_in('t${n}')` },
  'session by function': { call: (n) => ['select stay($1)', [`t${n}`]] },
  'computed name': { call: (n) => ['select claim($1, $2)', ['app.claims', `c${n}`]] },
  'time zone': { call: () => "set time zone 'Asia/Tokyo'" },
  role: { call: () => 'set role pg_monitor' },
  'local role': { call: () => 'set local role pg_monitor' },
  'role by function': { call: () => 'select demote()' },
  reset: { call: () => 'reset app.tenant' },
  'reset role': { call: () => 'reset role' },
  'reset all': { call: () => 'reset all' },
  'discard all': { call: () => 'discard all', limit: 'discards objects' },

  'temporary table': {
    call: (n) => `create temp table own_${n} as select ${n} as n`,
    tag: 'table',
    writes: true,
    limit: 'shared objects',
  },
  'read temporary': { call: (_, last) => `select n from own_${last}`, follows: 'table', limit: 'shared objects' },
  prepare: { call: (n) => `prepare own_${n} as select ${n} as n`, tag: 'prepare', limit: 'shared objects' },
  execute: { call: (_, last) => `execute own_${last}`, follows: 'prepare', limit: 'shared objects' },
}
