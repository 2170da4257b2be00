# DocFX already omits what IntelliSense hides. This also omits the output of source generators and the members that every object inherits.
apiRules:
- exclude:
    uidRegex: ^(PolyType|System\.(Object|ValueType|Enum|Exception))\.
- exclude:
    uidRegex: \{Clone\}\$$
# IntelliSense hides the extension points, but an implementer needs their comments.
- include:
    uidRegex: ^Mosaik\.Networking\.Transport\.
