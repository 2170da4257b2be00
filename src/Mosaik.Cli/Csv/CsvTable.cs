using Mosaik.Cli.Collections;
using Mosaik.Codecs.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Cli.Csv;

/// <summary>The CSV columns of a table: one for each member of the key, one for each top-level member of the value, and the expiration time.</summary>
internal sealed class CsvTable
{
    /// <summary>The cell of a member that a row does not store, so that the application reads its default. PostgreSQL's DEFAULT option reads it too.</summary>
    public const string DefaultMarker = @"\D";

    /// <summary>The first character of a cell that must stay text in a spreadsheet, and of the header of each column that has such a cell.</summary>
    public const char TextMarker = '\'';

    public const string KeyField = "key", ValueField = "value";

    private const int MaxKeyColumns = 256, MaxKeyDepth = 16, MaxArrayDepth = 6;

    public CsvTable(CollectionShape shape, Layout? layout)
    {
        var (key, value) = (JsonTranscoder.Create(shape.WireNames[0], KeyField, layout), JsonTranscoder.Create(shape.WireNames[1], ValueField, layout));
        var isJson = JsonTranscoder.IsFormatName(shape.WireNames[1]);
        Columns.AddRange(key.Root is var (keyLayout, keyType) ? ListKeyColumns(keyLayout, keyType, [KeyField]).Take(MaxKeyColumns) : [CreateUntyped(KeyField)]);
        if (value.Root is not var (schema, type))
        {
            Columns.Add(CreateUntyped(ValueField));
        }
        else if (schema.Nodes[type] is { Kind: NodeKind.Record, Members.IsEmpty: false } record)
        {
            (HasValueMembers, KeepsUnknownMembers) = (true, isJson && record.Size == JsonLayout.KeepsUnknown);
            Columns.AddRange(record.Members.Select(member => CreateColumn(schema, member.Type, CreateMemberColumn(member.Name)) with
            {
                IsRequired = isJson
                    ? member.Tag == JsonLayout.RequiredTag || JsonLayout.IsExpected(member)
                    : member is { Default: null, IsRemoved: false } && schema.Nodes[member.Type].Kind != NodeKind.Option,
                IsIgnored = isJson ? member.Tag == JsonLayout.ComputedTag : member.IsRemoved,
            }));
        }
        else
        {
            HasEmptyValue = schema.Nodes[type].Kind == NodeKind.Record;
            Columns.Add(CreateColumn(schema, type, CreateUntyped(ValueField)) with { IsRequired = !HasEmptyValue, IsIgnored = HasEmptyValue });
        }
    }

    public static CsvColumn Expiry { get; } = new("row." + TextField.ExpiryFieldName, [TextField.ExpiryFieldName], CellKind.Instant) { IsNullable = true, IsIgnored = true };

    /// <summary>The columns of the key and the value.</summary>
    public List<CsvColumn> Columns { get; } = [];

    /// <summary>Whether the value is spread over columns, instead of being one cell.</summary>
    public bool HasValueMembers { get; }

    /// <summary>Whether the value is a record without members, as in a link table, so that a file needs no column for it.</summary>
    public bool HasEmptyValue { get; }

    public bool KeepsUnknownMembers { get; }

    /// <summary>Returns a column for a member of the value whose type is unknown. <paramref name="isQualified"/> always names it value.NAME.</summary>
    public static CsvColumn CreateMemberColumn(string name, bool isQualified = false)
    {
        var isReserved = isQualified || name is "" || name.Contains('.', StringComparison.Ordinal) || name.Equals(KeyField, StringComparison.OrdinalIgnoreCase);
        return new(isReserved ? $"{ValueField}.{name}" : name, [ValueField, name], CellKind.Any) { IsNullable = true };
    }

    private static CsvColumn CreateUntyped(params string[] path) => new(string.Join('.', path), path, CellKind.Any) { IsRequired = true };

    private static IEnumerable<CsvColumn> ListKeyColumns(Layout layout, int type, string[] path) =>
        layout.Nodes[type] is { Kind: NodeKind.Record, Members.IsEmpty: false } record && path.Length < MaxKeyDepth
            ? record.Members.SelectMany(member => ListKeyColumns(layout, member.Type, [.. path, member.Name]))
            : [CreateColumn(layout, type, CreateUntyped(path))];

    // The scalars of JSON schemas have the names of .NET types, and those of postcard layouts have C# keywords.
    private static CsvColumn CreateColumn(Layout layout, int type, CsvColumn column, int depth = 0)
    {
        var outer = layout.Nodes[type];
        var node = outer.Kind == NodeKind.Option ? layout.Nodes[outer.Members[0].Type] : outer;
        var kind = (node.Kind, node.Name.ToUpperInvariant()) switch
        {
            (NodeKind.Signed or NodeKind.Unsigned, _) => CellKind.Integer,
            (NodeKind.Enum or NodeKind.Flags, _) => CellKind.Enum,
            (NodeKind.Sequence or NodeKind.Array, _) when LayoutDecoder.IsScalar(layout.Nodes[node.Members[0].Type], "byte") => CellKind.Bytes,
            (NodeKind.Opaque, _) => CellKind.Any,
            (not NodeKind.Scalar, _) => CellKind.Json,
            (_, "STRING" or "CHAR" or "URI") => CellKind.Text,
            (_, "BYTE" or "SBYTE" or "INT16" or "UINT16" or "INT32" or "UINT32" or "INT64" or "UINT64" or "INT128" or "UINT128" or "BIGINTEGER") => CellKind.Integer,
            (_, "DECIMAL") => CellKind.Decimal,
            (_, "DOUBLE" or "SINGLE" or "FLOAT" or "HALF") => CellKind.Float,
            (_, "BOOL" or "BOOLEAN") => CellKind.Boolean,
            (_, "DATEONLY") => CellKind.Date,
            (_, "DATETIME") => CellKind.Time,
            (_, "DATETIMEOFFSET" or "TIMESTAMP") => CellKind.Instant,
            (_, "BYTE[]" or "MEMORY" or "READONLYMEMORY") => CellKind.Bytes,
            (_, "TIMEONLY") => CellKind.TimeOfDay,
            (_, "TIMESPAN") => CellKind.Duration,
            (_, "GUID" or "VERSION" or "IPADDRESS" or "IPENDPOINT") => CellKind.Token,
            _ => CellKind.Any,
        };
        var isNullable = outer.Kind == NodeKind.Option || kind == CellKind.Any;
        var isList = kind == CellKind.Json && node.Kind is NodeKind.Sequence or NodeKind.Set or NodeKind.Array && depth < MaxArrayDepth;
        return column with
        {
            Kind = kind,
            Type = node,
            Element = isList ? CreateColumn(layout, node.Members[0].Type, column, depth + 1) : null,
            IsNullable = isNullable,
            IsAnnotatedNotNull = outer is { Kind: NodeKind.Option, Size: JsonLayout.AnnotatedNotNull },
        };
    }
}

/// <summary>A column of a CSV file.</summary>
/// <param name="Name">The header.</param>
/// <param name="Path">The place of the cell in a line of a JSON Lines export, such as ["value", "Email"].</param>
/// <param name="Kind">How the cells are spelled.</param>
internal sealed record CsvColumn(string Name, string[] Path, CellKind Kind)
{
    public LayoutNode? Type { get; init; }

    /// <summary>Describes the elements of a list, or is null for any other type.</summary>
    public CsvColumn? Element { get; init; }

    public bool HasScalarElements => Element is { Kind: not (CellKind.Json or CellKind.Any) } or { HasScalarElements: true };

    public bool IsNullable { get; init; }

    /// <summary>Whether C# declares the member as not nullable, although a row can store null in it.</summary>
    public bool IsAnnotatedNotNull { get; init; }

    /// <summary>Whether a file must have the column.</summary>
    public bool IsRequired { get; init; }

    /// <summary>Whether the absence of the column needs no warning, because the application's value does not depend on it.</summary>
    public bool IsIgnored { get; init; }

    public bool IsKey => Path[0] == CsvTable.KeyField;
}

internal enum CellKind
{
    /// <summary>A type with a converter. The cells of a column are either JSON or text.</summary>
    Any,
    Json,
    Text,

    /// <summary>A string in which spaces at the ends have no meaning, such as a GUID.</summary>
    Token,
    Enum,
    Integer,
    Decimal,
    Float,
    Boolean,
    Bytes,
    Duration,
    TimeOfDay,
    Date,

    /// <summary>A date and time whose offset is optional.</summary>
    Time,

    /// <summary>A date and time that needs an offset.</summary>
    Instant,
}
