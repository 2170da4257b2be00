using System.Text;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Decides whether a release may use a JSON table (docs/protocol/layouts.md#json-compatibility). The schemas show which changes could
/// affect a row. A change is refused if it affects a stored row, an enforced index or the running release.
/// </summary>
internal static class ReleaseCheck
{
    private static readonly JsonDocumentOptions RowOptions = new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip, MaxDepth = 1024 };

    /// <summary>Compares a release with a table's earlier schemas and enforced indexes, without reading a row.</summary>
    public static List<JsonChange> FindChanges(CatalogTable local, DatabaseState state) => FindChanges(
        Layout.Decode(local.Layout), Layout.Decode(state.Catalog.FindTable(local.Id)?.Layout),
        state.Indexes.Where(index => index.IsEnforced && index.Definition.TableId == local.Id).Select(static index => index.Definition));

    /// <inheritdoc cref="FindChanges(CatalogTable, DatabaseState)"/>
    public static List<JsonChange> FindChanges(Layout? local, Layout? stored, IEnumerable<IndexDefinition> uniqueIndexes)
    {
        if (JsonHistory.Read(local) is not { Current: var schema } declared || JsonHistory.Read(stored) is not { } history || schema.Equals(history.Current))
            return [];
        var (release, running) = (JsonSchema.FromLayout(schema), JsonSchema.FromLayout(history.Current));
        var orphans = uniqueIndexes.Where(index => CountConstantMembers(index, release) > CountConstantMembers(index, running)).Select(index => new JsonChange(
            JsonChangeKind.OrphanedIndex,
            $"The unique index {index.Name} is still enforced, but this release does not write its property, so new rows could be duplicates of each other",
            "Deploy a release that keeps the property without the index, and remove the index with 'mosaik database drop'")
        {
            IsOngoing = true,
        });
        return [.. orphans, .. history.FindChanges(declared)];
    }

    /// <summary>Searches a table's rows for the effects of a release's changes. Returns why the release is refused, or null.</summary>
    /// <param name="local">The table as the release declares it.</param>
    /// <param name="state">The database.</param>
    /// <param name="canDecode">Whether the release can read a row.</param>
    /// <param name="beforeRow">Runs before each row, and may throw to end the search.</param>
    public static SchemaProblem? Check(CatalogTable local, DatabaseState state, Func<TableItem, bool> canDecode, Action beforeRow)
    {
        var changes = FindChanges(local, state);
        if (changes.Count == 0 || state.FindTable(local.Id) is not { } table)
            return null;
        if (changes.Find(static change => change.Kind == JsonChangeKind.OrphanedIndex) is { } orphan)
            return Describe(orphan, row: null);
        foreach (var item in table.Items)
        {
            beforeRow();
            var row = (TableItem)item;
            if (Parse(row) is { } value
                && changes.Find(change => change.Affects(value) && (change.Kind != JsonChangeKind.Unreadable || !canDecode(row))) is { } found)
                return Describe(found, row);
        }

        return changes.Find(static change => change.IsOngoing) is { } ongoing ? Describe(ongoing, row: null) : null;

        SchemaProblem Describe(JsonChange change, TableItem? row) => new(
            SchemaProblemKind.Refused, $"the table '{local.Name}' has a changed type. {change.Cause}{(row is null ? "" : ". That affects a stored row")}", change.Fix)
        {
            Row = row is null ? null : (local.Id, row),
        };
    }

    private static JsonElement? Parse(TableItem row)
    {
        try
        {
            return JsonElement.Parse(row.GetPart(1), RowOptions);
        }
        catch (JsonException)
        {
            return null; // no release can read this row, so it says nothing about a change
        }
    }

    // An index gives a missing member its default. If that is null or unknown, the row is exempt from the index.
    private static int CountConstantMembers(IndexDefinition index, JsonSchema schema)
    {
        var defaults = index.Members.Where(static member => !member.IsInKey).Select(member => FindAppliedDefault(member, schema)).OfType<byte[]>().ToList();
        return defaults.TrueForAll(static json => json.Length > 0 && !json.AsSpan().SequenceEqual("null"u8)) ? defaults.Count : 0;
    }

    private static byte[]? FindAppliedDefault(IndexMember member, JsonSchema schema)
    {
        var place = schema.Places[0];
        foreach (var step in member.Path)
        {
            var child = schema.Find($"{place.Path}.{Encoding.UTF8.GetString(step.Name)}", member.IgnoresNameCase);
            if (place.Kind != NodeKind.Record || child is { IsIntended: true })
                return null;
            if (child is null or { Default: JsonDefaults.Unwritten })
                return step.Default;
            place = child;
        }

        return null;
    }
}
