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

    private const int MaxKeyColumns = 256, MaxKeyDepth = 16;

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
            Columns.Add(CreateColumn(schema, type, CreateUntyped(ValueField)));
        }
    }

    public static CsvColumn Expiry { get; } = new("row." + TextField.ExpiryFieldName, [TextField.ExpiryFieldName], CellKind.Instant) { IsNullable = true, IsIgnored = true };

    /// <summary>The columns of the key and the value.</summary>
    public List<CsvColumn> Columns { get; } = [];

    /// <summary>Whether the value is spread over columns, instead of being one cell.</summary>
    public bool HasValueMembers { get; }

    public bool KeepsUnknownMembers { get; }

    /// <summary>Returns a column for a member of the value whose type is unknown.</summary>
    public static CsvColumn CreateMemberColumn(string name)
    {
        var isReserved = name is "" || name.Contains('.', StringComparison.Ordinal) || name.Equals(KeyField, StringComparison.OrdinalIgnoreCase);
        return new(isReserved ? $"{ValueField}.{name}" : name, [ValueField, name], CellKind.Any) { IsNullable = true };
    }

    private static CsvColumn CreateUntyped(params string[] path) => new(string.Join('.', path), path, CellKind.Any) { IsRequired = true };

    private static IEnumerable<CsvColumn> ListKeyColumns(Layout layout, int type, string[] path) =>
        layout.Nodes[type] is { Kind: NodeKind.Record, Members.IsEmpty: false } record && path.Length < MaxKeyDepth
            ? record.Members.SelectMany(member => ListKeyColumns(layout, member.Type, [.. path, member.Name]))
            : [CreateColumn(layout, type, CreateUntyped(path))];

    // The scalars of JSON schemas have the names of .NET types, and those of postcard layouts have C# keywords.
    private static CsvColumn CreateColumn(Layout layout, int type, CsvColumn column)
    {
        var outer = layout.Nodes[type];
        var node = outer.Kind == NodeKind.Option ? layout.Nodes[outer.Members[0].Type] : outer;
        var kind = (node.Kind, node.Name.ToUpperInvariant()) switch
        {
            (NodeKind.Signed or NodeKind.Unsigned, _) => CellKind.Integer,
            (NodeKind.Enum or NodeKind.Flags, _) => CellKind.Token,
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
            (_, "GUID" or "TIMESPAN" or "TIMEONLY" or "VERSION" or "IPADDRESS" or "IPENDPOINT") => CellKind.Token,
            _ => CellKind.Any,
        };
        var isNullable = outer.Kind == NodeKind.Option ? outer.Size != JsonLayout.AnnotatedNotNull : kind == CellKind.Any;
        return column with { Kind = kind, IsNullable = isNullable };
    }
}

/// <summary>A column of a CSV file.</summary>
/// <param name="Name">The header.</param>
/// <param name="Path">The place of the cell in a line of a JSON Lines export, such as ["value", "Email"].</param>
/// <param name="Kind">How the cells are spelled.</param>
internal sealed record CsvColumn(string Name, string[] Path, CellKind Kind)
{
    public bool IsNullable { get; init; }

    /// <summary>Whether a file must have the column.</summary>
    public bool IsRequired { get; init; }

    /// <summary>Whether the absence of the column needs no warning, because the application's value does not depend on it.</summary>
    public bool IsIgnored { get; init; }

    public bool IsKey => Path[0] == CsvTable.KeyField;
}

internal enum CellKind
{
    /// <summary>A type with a converter. A cell is JSON if it is valid JSON, and otherwise text.</summary>
    Any,
    Json,
    Text,

    /// <summary>A string in which spaces at the ends have no meaning, such as a GUID or an enum's name.</summary>
    Token,
    Integer,
    Decimal,
    Float,
    Boolean,
    Bytes,
    Date,

    /// <summary>A date and time whose offset is optional.</summary>
    Time,

    /// <summary>A date and time that needs an offset.</summary>
    Instant,
}
