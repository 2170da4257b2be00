using System.Text;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Decides whether a release may use a JSON table (docs/protocol/layouts.md#json-compatibility). The schemas show which changes could
/// affect a row, and only a stored row or an enforced index proves it.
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
        if (JsonHistory.Read(local)?.Current is not { } schema || JsonHistory.Read(stored) is not { } history || schema.Equals(history.Current))
            return [];
        var (release, running) = (JsonSchema.FromLayout(schema), JsonSchema.FromLayout(history.Current));
        var (indexes, isNew) = (uniqueIndexes.ToList(), history.IsNewRelease(schema));
        var orphans = indexes.Where(index => CountConstantMembers(index, release) > CountConstantMembers(index, running)).Select(index => new JsonChange(
            JsonChangeKind.OrphanedIndex,
            $"The unique index {index.Name} is still enforced, but this release does not write its property, so new rows could be duplicates of each other",
            "Deploy a release that keeps the property without the index, and remove the index with 'mosaik database drop'")
        {
            IsProvable = isNew && CountConstantMembers(index, release) == index.Members.Length, // other members may still tell the rows apart
            IsOngoing = true,
        });
        return [.. orphans, .. history.FindChanges(schema).Select(change => isNew && LosesUniqueValues(change, indexes) ? change with { IsProvable = true } : change)];
    }

    /// <summary>Whether <see cref="Check"/> could refuse a change, so that the release must wait for it.</summary>
    public static bool MayRefuse(JsonChange change, int strictnessLevel) => change.IsProvable || strictnessLevel >= JsonChange.StrictnessLevel;

    /// <summary>Searches a table's rows for the effects of a release's changes. Returns a refusal, or else a suspicion, or neither.</summary>
    /// <param name="local">The table as the release declares it.</param>
    /// <param name="state">The database.</param>
    /// <param name="strictnessLevel">The node's strictness level.</param>
    /// <param name="canDecode">Whether the release can read a row.</param>
    /// <param name="beforeRow">Runs before each row, and may throw to end the search.</param>
    public static (SchemaProblem? Refusal, SchemaProblem? Suspicion) Check(
        CatalogTable local, DatabaseState state, int strictnessLevel, Func<TableItem, bool> canDecode, Action beforeRow)
    {
        var changes = FindChanges(local, state);
        if (changes.Count == 0 || state.FindTable(local.Id) is not { } table)
            return default;
        if (changes.Find(change => change.Kind == JsonChangeKind.OrphanedIndex && MayRefuse(change, strictnessLevel)) is { } orphan)
            return (Describe(orphan, row: null), null);
        SchemaProblem? suspicion = null;
        foreach (var item in table.Items)
        {
            beforeRow();
            var row = (TableItem)item;
            if (Parse(row) is not { } value
                || changes.Where(change => change.Affects(value) && (change.Kind != JsonChangeKind.Unreadable || !canDecode(row))).MaxBy(static change => change.IsProvable) is not { } found)
                continue;
            if (MayRefuse(found, strictnessLevel))
                return (Describe(found, row), null);
            suspicion ??= Describe(found, row);
            changes.RemoveAll(change => !MayRefuse(change, strictnessLevel));
            if (changes.Count == 0)
                break;
        }

        suspicion ??= changes.Find(static change => change.IsOngoing) is { } ongoing ? Describe(ongoing, row: null) : null;
        return strictnessLevel >= JsonChange.StrictnessLevel ? (suspicion, null) : (null, suspicion);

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

    // The release would read null where its type forbids it, and could store a second time the values that an index has kept unique.
    private static bool LosesUniqueValues(JsonChange change, List<IndexDefinition> indexes) =>
        change is { Kind: JsonChangeKind.Renamed, NeedsValue: false, Present: { } lost, Absent: { Default: JsonDefaults.ForbiddenNull } added }
        && lost.TypeText == added.TypeText && indexes.SelectMany(static index => index.Members)
            .Any(member => !member.IsInKey && $"value.{member.Name}.".StartsWith($"{lost.Path}.", StringComparison.Ordinal));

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
