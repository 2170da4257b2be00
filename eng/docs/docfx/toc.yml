- name: Manual
  href: docs/
  homepage: docs/README.md
- name: API reference
  href: api/
  homepage: api/Mosaik.yml
