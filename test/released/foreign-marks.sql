-- Marks that release 0.2.0 (45c9c98) wrote for MARKED of test/support/scenes/foreign-messages.ts. Never change them.
insert into effectively_once.inbox (id, consumer, source, message_id, fingerprint, expires_at) values
  ('0e0eaa1a-91fc-aab6-b8f2-4b5f8c973e56', 'envelope', '', '0a1b0000-5d5d-0015-6e2c-08dc00000001', '\x4891e844e760778e4160e1c0ff8f91d63124da5c560afb25c98d381452f52319', '2999-01-01'),
  ('78d9bf6d-6aac-2580-63ef-1d75821aca09', 'envelope-with-another-property', '', 'native', '\x4891e844e760778e4160e1c0ff8f91d63124da5c560afb25c98d381452f52319', '2999-01-01'),
  ('e8ea9c94-8eae-d1de-1f26-41c4d4cc53b7', 'envelope-ignoring', '', '0a1b0000-5d5d-0015-6e2c-08dc00000001', '\x19ba4817408fe78f7d9bfdb67a08a733867889a1b38f62b41bd60eb6044aae9a', '2999-01-01'),
  ('b56b7af3-b211-4169-6a80-e6f43c893ec3', 'envelope-content-of', '', '0a1b0000-5d5d-0015-6e2c-08dc00000001', '\x2e38e77b22c314a449e91fafed92a43826ac6aa403ae6a8acb6cf58239fbaf5d', '2999-01-01'),
  ('5707ed50-15a9-aeac-2628-e0c7d87560a2', 'raw', '', '0a1b0000-5d5d-0015-6e2c-08dc00000001', '\x9c47ab82dc2cbe635814fd1f31d162164693806fed4ebd1f601f992a93b84f33', '2999-01-01'),
  ('8831087c-9eb7-9b25-a33e-43eb5fe78a5e', 'nservicebus', '', '0a1b0000-5d5d-0015-6e2c-08dc00000001', '\x84a695c511320f1195c1efd810d12c3ff716bb10bc243568f11b474a96c157eb', '2999-01-01'),
  ('d8d08ee5-ac48-8c6f-8b27-94789436627d', 'structured', '/sales', 'e-1', '\xb0996554370f9316d32c893dd6c052e80bb1a78eb4c7b6b7a47f9f296d53999b', '2999-01-01'),
  ('c87b5427-2bf6-5f7b-2a63-91971c072eac', 'binary', '/sales', 'e-1', '\x9c47ab82dc2cbe635814fd1f31d162164693806fed4ebd1f601f992a93b84f33', '2999-01-01'),
  ('fdc073aa-db67-bd8a-51d7-b9141454a3f9', 'dapr-identified', '', 'e-1', '\x6f1b85afaecbed244cafc6c1cf4b0d0b9f993ee3f09f115e09d7940e857d3d06', '2999-01-01'),
  ('b3357ca3-3b94-1bd7-e5e2-8f5ecb87878c', 'dapr-with-a-property', '', 'native', '\x6f1b85afaecbed244cafc6c1cf4b0d0b9f993ee3f09f115e09d7940e857d3d06', '2999-01-01');
