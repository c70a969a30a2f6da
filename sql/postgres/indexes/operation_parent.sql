-- why:      finds the children and refunds of a job. A job that a request has started has no entry in it.
create index concurrently operation_parent on :schema.operation (parent) where parent is not null;
