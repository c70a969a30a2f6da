create publication outbox for table effectively_once.outbox with (publish = 'insert');
