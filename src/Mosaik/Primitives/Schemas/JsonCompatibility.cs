using System.Globalization;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// The compatibility check for the JSON of tables, queues, collections, typed states and functions (docs/protocol/layouts.md#json-compatibility).
/// It lists what a reader would misread in a writer's values. The caller decides which changes it refuses.
/// </summary>
internal sealed class JsonCompatibility
{
    private const string Integers = "SByte Int16 Int32 Int64 Int128", UnsignedIntegers = "Byte UInt16 UInt32 UInt64 UInt128";

    // In each sequence, a type reads the JSON of the types before it.
    private static readonly string[][] Widenings = Array.ConvertAll(
        [
            Integers, UnsignedIntegers, "Byte Int16", "UInt16 Int32", "Byte UInt16 UInt32 Int64", "SByte Int16 Int32 Int64 Decimal", "Byte UInt16 UInt32 UInt64 Decimal",
            "SByte Int16 Int32 Double", "Byte UInt16 UInt32 Double", "Half Single Double", "DateTime DateTimeOffset String", "DateTimeOffset DateTime",
            "DateOnly DateTime String", "TimeOnly TimeSpan String", "Guid String", "Char String", "Uri String", "Version String",
        ],
        static names => names.Split(' '));

    private readonly JsonSchema _reader, _writer;
    private readonly List<JsonChange> _changes = [];

    private JsonCompatibility(JsonSchema reader, JsonSchema writer) => (_reader, _writer) = (reader, writer);

    private bool IgnoresCase => _reader.IgnoresCase;

    /// <param name="reader">The schema of the release that reads.</param>
    /// <param name="writer">The schema of the release that has written the values.</param>
    /// <param name="between">The releases that followed the writer. A property that one of them has added or removed is not part of a rename.</param>
    public static List<JsonChange> Compare(JsonSchema reader, JsonSchema writer, params JsonSchema[] between)
    {
        var check = new JsonCompatibility(reader, writer);
        foreach (var place in reader.Places.Where(static place => !place.IsIgnored && !place.IsIntended))
            check.ComparePlace(place);
        check.FindLostPlaces(between);
        var names = reader.IgnoresCase ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        return [.. check._changes.OrderBy(static change => change.Kind).Select(change => change with { Names = names })];
    }

    /// <summary>Returns the causes of the changes that a release has made, including those that it has declared as intended.</summary>
    public static IEnumerable<string> GetCauses(JsonSchema reader, JsonSchema writer)
    {
        var check = new JsonCompatibility(reader, writer);
        foreach (var place in reader.Places.Where(static place => !place.IsIgnored))
            check.ComparePlace(place);
        check.FindLostPlaces(between: []);
        return check._changes.Select(static change => change.Cause);
    }

    /// <summary>Returns the properties that the writer stores under their new names, although the reader looks for them under their former names.</summary>
    public static IEnumerable<JsonChange> FindLateFormerNames(JsonSchema reader, JsonSchema writer, IEnumerable<(string Name, string FormerName)> renames) =>
        from lost in writer.Places
        where lost is { Step: JsonStep.Property, IsIgnored: false } && reader.Lacks(lost, reader.IgnoresCase)
        from rename in renames
        where rename.Name == lost.Name && reader.Find($"{lost.Parent?.Path}.{rename.FormerName}") is { IsIntended: false }
        select new JsonChange(
            JsonChangeKind.Renamed, $"The other release has already stored {lost.Path} under that name, so the [FormerName] of this release would hide those values",
            $"Remove the attribute, and read the older values through a second property with their name, {GetOverride(lost)}")
        {
            Present = lost,
            IsOngoing = true,
        };

    /// <summary>Returns the advice to accept a change of the property at or around a place.</summary>
    private static string GetOverride(JsonPlace place) => place switch
    {
        { Parent: null } => "or migrate the data to a new name",
        { Step: not JsonStep.Property, Parent: var parent } => GetOverride(parent),
        _ => $"or accept the change with [IntendedChange(\"{place.Name}\")] on the property's class",
    };

    private static bool IsInteger(JsonPlace place) =>
        place.IsEnum ? !place.UsesNames : place.Kind == NodeKind.Scalar && $" {Integers} {UnsignedIntegers} ".Contains($" {place.TypeName} ", StringComparison.Ordinal);

    private static bool CanRead(JsonPlace read, JsonPlace written) => (read.Kind, written.Kind) switch
    {
        (NodeKind.Opaque, _) or (_, NodeKind.Opaque) => true,
        (NodeKind.Scalar, _) when read.TypeName == "String" && (read.Step == JsonStep.Key || written.UsesNames) => true,
        (NodeKind.Scalar, NodeKind.Scalar) => read.TypeName == written.TypeName
            || Array.Exists(Widenings, types => Array.IndexOf(types, written.TypeName) is >= 0 and var from && Array.IndexOf(types, read.TypeName) > from),
        _ when read.IsEnum || written.IsEnum => (read.IsEnum || IsInteger(read)) && (IsInteger(written) || (read.IsEnum && written.IsEnum)),
        (NodeKind.Union, NodeKind.Union) => read.TypeName == written.TypeName && (written.IsAbstract || !read.IsAbstract),
        (NodeKind.Record or NodeKind.Union or NodeKind.Map, NodeKind.Record or NodeKind.Union or NodeKind.Map) => !read.IsAbstract,
        _ => read.Kind == written.Kind,
    };

    private static bool AreEqual(string? left, string? right) => left == right
        || (decimal.TryParse(left, NumberStyles.Float, CultureInfo.InvariantCulture, out var x) && decimal.TryParse(right, NumberStyles.Float, CultureInfo.InvariantCulture, out var y) && x == y);

    private void ComparePlace(JsonPlace read)
    {
        var written = _writer.Find(read.Path, IgnoresCase);
        if (written is { IsIgnored: false })
            CompareTypes(read, written);
        if (read.Step == JsonStep.Property && (written is not null || _writer.Lacks(read, IgnoresCase)))
            CompareDefaults(read, written);
    }

    private void CompareTypes(JsonPlace read, JsonPlace written)
    {
        const string NewProperty = "Restore the type, and store the new type in a new property";
        if (!CanRead(read, written))
            AddUnreadable(written, $"The type of {read.Path} is {read.TypeText} in this release and {written.TypeText} in the other", NewProperty);
        else if (written.IsNullable && !read.IsNullable && read.Kind != NodeKind.Opaque && written.Kind != NodeKind.Opaque)
            AddUnreadable(written, $"The other release allows null in {read.Path}, which this release cannot read", "Make it nullable");
        foreach (var (name, number) in written.EnumMembers.Where(_ => read.IsEnum))
        {
            var newNumber = read.EnumMembers.GetValueOrDefault(name);
            if (!written.UsesNames && newNumber is not null && newNumber != number)
            {
                _changes.Add(new(JsonChangeKind.RenumberedEnum, $"This release has renumbered the enum {read.Path} {name} to {newNumber}", "Give the members their earlier numbers")
                { Present = written });
            }
            else if (written.UsesNames && newNumber is null && !read.EnumMembers.Keys.Contains(name, StringComparer.OrdinalIgnoreCase))
            {
                AddUnreadable(written, $"This release cannot read the enum member {name} in {read.Path}", "Keep the member, or keep its name with [JsonStringEnumMemberName]");
            }
        }
    }

    // Even a property that the writer knows can be missing, because a still earlier release wrote the value, or the serializer omitted it.
    private void CompareDefaults(JsonPlace read, JsonPlace? written)
    {
        const string Backfill = "write it to all stored values";
        var isNew = written is null or { Default: JsonDefaults.Unwritten };
        if (read.IsRequired && written is not { IsRequired: true })
        {
            Add(JsonChangeKind.Unreadable, $"This release requires {read.Path}, and cannot read a value without it", $"Make it optional until you {Backfill}");
        }
        else if (read.Default is JsonDefaults.Varying or JsonDefaults.Date && (isNew || JsonDefaults.IsLiteral(written?.Default)))
        {
            Add(
                JsonChangeKind.VaryingDefault, $"The default of {read.Path} is not constant, so a value without it would change from read to read",
                "Remove the initializer, and assign the property where you create the value");
        }
        else if (read.Default == JsonDefaults.ForbiddenNull && isNew)
        {
            Add(JsonChangeKind.ForbiddenNull, $"The other release lacks {read.Path}, which would be null", "Make it nullable or give it a default");
        }
        else if (written is not null && JsonDefaults.IsLiteral(read.Default) && JsonDefaults.IsLiteral(written.Default) && read.UsesNames == written.UsesNames && !AreEqual(read.Default, written.Default))
        {
            Add(
                JsonChangeKind.ChangedDefault, $"The default of {read.Path} has changed from {written.Default} to {read.Default}, which changes each value without it",
                $"Keep the default until you {Backfill}");
        }

        void Add(JsonChangeKind kind, string cause, string fix) =>
            _changes.Add(new(kind, cause, $"{fix}, {GetOverride(read)}") { Absent = read, NeedsValue = !isNew });
    }

    private void FindLostPlaces(JsonSchema[] between)
    {
        var gained = _reader.Places.Where(place => place is { IsIgnored: false, IsIntended: false, Step: not (JsonStep.Subclass or JsonStep.Key) }
            && _writer.Find(place.Path, IgnoresCase) is null && !Array.Exists(between, later => later.Find(place.Path, IgnoresCase) is not null)).ToList();
        var (byParent, byName) = (gained.ToLookup(static place => place.Parent), gained.ToLookup(static place => place.Name, StringComparer.Ordinal));
        HashSet<JsonPlace?> paired = [];
        foreach (var lost in _writer.Places.Where(place => !place.IsIgnored && place.Step != JsonStep.Key && _reader.Lacks(place, IgnoresCase)))
        {
            if (_reader.Find(lost.Parent?.Path, IgnoresCase) is not { IsIntended: false } owner)
                continue;
            if (owner.RejectsUnknown || (lost.Step == JsonStep.Subclass && owner.Kind == NodeKind.Union))
            {
                var name = lost.Step == JsonStep.Subclass ? $"the subclass {lost.TypeName} at {lost.Path}" : lost.Path;
                AddUnreadable(lost, $"This release lacks {name}, and cannot read a value that has it", "Keep it");
            }

            if (lost.Step == JsonStep.Subclass || Array.Exists(between, later => later.HasDropped(lost, IgnoresCase)))
                continue;
            var sibling = byParent[owner].MinBy(place => (place.TypeText != lost.TypeText, paired.Contains(place)));
            paired.Add(sibling);
            if ((sibling ?? (lost.Step == JsonStep.Property ? byName[lost.Name].FirstOrDefault() : null)) is { } added)
            {
                AddReplacement(lost, added, isRename: sibling?.Step == JsonStep.Property && lost.Step == JsonStep.Property);
            }
            else if (lost.IsRequired)
            {
                _changes.Add(new(
                    JsonChangeKind.RemovedRequired, $"The other release requires {lost.Path}, so it cannot read the values of this release",
                    $"Make it optional one release before you remove it, {GetOverride(lost)}"));
            }
        }
    }

    // Two unrelated changes look like a rename, so the schemas alone prove no mistake.
    private void AddReplacement(JsonPlace lost, JsonPlace added, bool isRename)
    {
        var fix = !isRename ? "Restore the earlier structure"
            : lost.Name.Equals(added.Name, StringComparison.OrdinalIgnoreCase) ? "Use the naming policy of the other release's serializer options, or [JsonPropertyName]"
            : $"Keep the stored name with [FormerName(\"{lost.Name}\")] or [JsonPropertyName]";
        _changes.Add(new(
            isRename ? JsonChangeKind.Renamed : JsonChangeKind.Moved, $"The other release has {lost.Path}, but this release has {added.Path} instead, which would start empty",
            $"{fix}, {GetOverride(lost)}")
        {
            Present = lost,
            Absent = isRename ? added : null,
        });
    }

    private void AddUnreadable(JsonPlace written, string cause, string fix) =>
        _changes.Add(new(JsonChangeKind.Unreadable, cause, $"{fix}, {GetOverride(written)}") { Present = written });
}
