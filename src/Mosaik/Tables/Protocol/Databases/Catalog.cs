using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Security.Cryptography;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>The replicated definitions of a database's tables and indexes (docs/protocol/databases.md#catalog). Immutable.</summary>
internal sealed class Catalog
{
    public const int MaxTables = 1024, MaxIndexesPerTable = 32, MaxTextLength = 4096, MaxLayoutBytes = 256 * 1024;

    private readonly Dictionary<ulong, int> _tablePositions = [], _indexPositions = [];

    private Catalog(ulong version, IEnumerable<CatalogTable> tables, IEnumerable<IndexDefinition> indexes)
    {
        Version = version;
        Tables = [.. tables.OrderBy(static table => table.Id)];
        Indexes = [.. indexes.OrderBy(static index => index.Id)];
        foreach (var (position, table) in Tables.Index())
            _tablePositions[table.Id] = position;
        foreach (var (position, index) in Indexes.Index())
            _indexPositions[index.Id] = position;
    }

    public static Catalog Empty { get; } = new(version: 0, [], []);

    /// <summary>The database's revision at the last declaration. Unlike a counter, a revision does not repeat after a restore.</summary>
    public ulong Version { get; }

    /// <summary>The tables, ordered by id.</summary>
    public ImmutableArray<CatalogTable> Tables { get; }

    /// <summary>The indexes, ordered by id.</summary>
    public ImmutableArray<IndexDefinition> Indexes { get; }

    public bool TryLocateTable(ulong id, out int position) => _tablePositions.TryGetValue(id, out position);

    public bool TryLocateIndex(ulong id, out int position) => _indexPositions.TryGetValue(id, out position);

    public CatalogTable? FindTable(ulong id) => TryLocateTable(id, out var position) ? Tables[position] : null;

    public CatalogTable? FindTable(string name) => Tables.FirstOrDefault(table => table.Name == name);

    public IndexDefinition? FindIndex(ulong id) => TryLocateIndex(id, out var position) ? Indexes[position] : null;

    /// <summary>Returns why the database would ignore a declaration even if its version were current, or null.</summary>
    public string? FindProblem(TableCommand.Declare declaration) => Apply(declaration, Version).FindProblem();

    /// <summary>Returns the catalog after a declaration. The result is valid only if <see cref="FindProblem()"/> returns null.</summary>
    public Catalog Apply(TableCommand.Declare declaration, ulong version)
    {
        var drops = declaration.Drops.ToHashSet();
        var tables = declaration.Tables.Concat(Tables.Where(table => !drops.Contains(table.Id)));
        var indexes = Indexes.Where(index => !drops.Contains(index.Id) && !drops.Contains(index.TableId)).Concat(declaration.Indexes.Select(
            static bytes => IndexDefinition.Decode(bytes) ?? throw new InvalidDataException("The definition of an index is malformed.")));
        return new Catalog(version, tables.DistinctBy(static table => table.Id), indexes.DistinctBy(static index => index.Id));
    }

    public string? FindProblem()
    {
        if (Tables.Length > MaxTables)
            return $"a database can have at most {MaxTables} tables; drop unused tables, or use a second database";
        if (Tables.FirstOrDefault(static table => !table.IsValid()) is { } oversized)
            return $"the name or the types of the table {oversized.Name} are too long; use shorter names or smaller types";

        // A second table of the same name would look like the first table without its rows.
        if (Tables.CountBy(static table => table.Name, StringComparer.Ordinal).FirstOrDefault(static name => name.Value > 1).Key is { } name)
            return $"the table {name} exists with another key type or format; restore those, or migrate the table to a new name";
        if (Indexes.FirstOrDefault(index => FindTable(index.TableId) is null || FindTable(index.Id) is not null) is { } orphan)
            return $"the index {orphan.Name} has no table; declare the table first";
        var crowdedId = Indexes.CountBy(static index => index.TableId).FirstOrDefault(static table => table.Value > MaxIndexesPerTable).Key;
        return FindTable(crowdedId) is { } crowded ? $"the table {crowded.Name} can have at most {MaxIndexesPerTable} indexes; drop unused indexes" : null;
    }
}

/// <summary>A table in the <see cref="Catalog"/>. The field order is part of the wire and storage formats.</summary>
/// <param name="Name">The table's name within the database.</param>
/// <param name="KeyType">The wire name of the key type.</param>
/// <param name="Format">The name of the values' format.</param>
/// <param name="ValueType">The wire name of the value type, for tools.</param>
/// <param name="Layout">The merged layout of all releases, or no bytes. The state machine does not interpret the layout.</param>
/// <param name="Access">Whether transactions may use the table.</param>
/// <param name="Migration">The record of the migration into this table and the <see cref="TableNotes"/>, or null. The state machine interprets neither.</param>
internal sealed record CatalogTable(
    string Name, string KeyType, string Format, string ValueType, byte[] Layout, TableAccess Access = TableAccess.Open, string? Migration = null)
{
    // These properties have no setter, so that a copy cannot have a stale id.
    public string Name { get; } = Name;

    public string KeyType { get; } = KeyType;

    public string Format { get; } = Format;

    public string ValueType { get; init; } = ValueType;

    public byte[] Layout { get; init; } = Layout;

    public TableAccess Access { get; init; } = Access;

    public string? Migration { get; init; } = Migration;

    internal ulong Id { get; } = ComputeId(Name, KeyType, Format); // a public property would be serialized

    /// <summary>Derives a table's id. A counter would repeat after a restore, and send writes in flight to another table.</summary>
    public static ulong ComputeId(string name, string keyType, string format)
    {
        using var writer = new PostcardWriter(stackalloc byte[256]);
        foreach (var text in (ReadOnlySpan<string>)["mosaik.net/database/table/1", name, keyType, format])
            writer.WriteString(text);
        return Math.Max(1, BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(writer.Written)) >> 1);
    }

    public bool IsValid() => Layout.Length <= Catalog.MaxLayoutBytes
        && Array.TrueForAll([Name, KeyType, Format, ValueType, Migration ?? ""], static text => text.Length <= Catalog.MaxTextLength);
}

/// <summary>The numeric values are part of the wire and storage formats.</summary>
internal enum TableAccess
{
    Open = 0,

    /// <summary>A migration has yet to copy all rows into the table. Nobody may read the table, and only the migration may write to it.</summary>
    Filling = 1,

    /// <summary>The table is the source of a migration, and is read-only.</summary>
    Sealed = 2,
}
