using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>A table or index of a database, as one member reports it (docs/protocol/figures.md#databases).</summary>
/// <param name="Id">The id in the catalog.</param>
/// <param name="IsDeclared">Whether the member's release declares the table or index.</param>
/// <param name="Table">The name of the table. If the database has a secret, this field and the following fields are empty, except for the state <see cref="Unopened"/>.</param>
/// <param name="Index">The name of the index, or an empty string for a table.</param>
/// <param name="Kind">"table", "index" or "unique index".</param>
/// <param name="State">"ready", "migrating", "sealed", "building", "duplicates" or <see cref="Unopened"/>.</param>
/// <param name="Count">The number of rows or index entries.</param>
/// <param name="Bytes">The estimated size in memory.</param>
internal sealed record SchemaObject(ulong Id, bool IsDeclared, string Table = "", string Index = "", string Kind = "", string State = "", long Count = 0, long Bytes = 0)
{
    /// <summary>The maximum number of tables and indexes that a report lists for one database.</summary>
    public const int MaxCount = 512;

    public const string Ready = "ready";

    /// <summary>The state of an undeclared table, and of its indexes, if it has rows that a declared table lacks.</summary>
    public const string Unopened = "unopened";

    public bool IsIndex => Index.Length > 0;

    public string IdText => FormattableString.Invariant($"{Id:x16}");

    public string Summary => State == Ready ? Kind : $"{Kind}, {State}";

    public string Title => IsIndex ? $"the {Kind} {Index} of '{Table}'" : $"the table '{Table}'";

    public static IEnumerable<SchemaObject> List(DatabaseState database, HashSet<ulong> declaredIds, HashSet<ulong>? unopenedIds = null)
    {
        var indexes = database.Indexes.ToLookup(static index => index.Definition.TableId);
        foreach (var table in database.Catalog.Tables.OrderBy(static table => table.Name, StringComparer.Ordinal))
        {
            var rows = database.FindTable(table.Id)!; // the id is from the state's own catalog
            var state = table.Access switch { TableAccess.Filling => "migrating", TableAccess.Sealed => "sealed", _ => Ready };
            var (name, sharedState) = (database.Catalog.GetDisplayName(table), unopenedIds?.Contains(table.Id) == true ? Unopened : null);
            yield return new(table.Id, declaredIds.Contains(table.Id), name, "", "table", sharedState ?? state, rows.Items.Count, rows.HeapBytes);
            foreach (var index in indexes[table.Id].OrderBy(static index => index.Definition.Name, StringComparer.Ordinal))
            {
                var definition = index.Definition;
                yield return new(
                    definition.Id, declaredIds.Contains(definition.Id), name, definition.Name, definition.IsUnique ? "unique index" : "index",
                    sharedState ?? (index.IsReady ? Ready : index.IsComplete ? "duplicates" : "building"), index.EntryCount, index.HeapBytes);
            }
        }
    }

    public static SchemaObject Read(ref PostcardReader reader) => new(
        reader.ReadUInt64(), reader.ReadBool(), reader.ReadText(), reader.ReadText(), reader.ReadText(), reader.ReadText(), reader.ReadNumber(), reader.ReadNumber());

    public void Write(ref PostcardWriter writer)
    {
        writer.WriteUInt64(Id);
        writer.WriteBool(IsDeclared);
        foreach (var text in (ReadOnlySpan<string>)[Table, Index, Kind, State])
            WriteText(ref writer, text);
        writer.WriteUInt64((ulong)Count);
        writer.WriteUInt64((ulong)Bytes);
    }
}
