using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Update;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>What has become of the changes of a failed attempt.</summary>
internal enum ChangeOutcome
{
    /// <summary>All changes are about to be saved again.</summary>
    Repeated,

    /// <summary>No change is left, but a row of each type that could not be inserted is updated instead.</summary>
    Upserted,

    /// <summary>No change is left, but the same rows have other changes, or other rows of the same types are inserted.</summary>
    Replaced,

    PartlyAbandoned,
    Abandoned,
}

/// <summary>
/// A snapshot of a context's unsaved changes. A retry recomputes counters, timestamps and GUIDs, so the snapshot keeps only the values that
/// express a decision: "failed" instead of "paid" is another change.
/// </summary>
internal sealed class ChangeSet(IEnumerable<IUpdateEntry> entries)
{
    private readonly Change[] _changes = [.. entries.Select(static entry => new Change(entry))];

    public static ChangeSet Empty { get; } = new([]);

    public int Count => _changes.Length;

    public ChangeOutcome CompareWith(ChangeSet current)
    {
        var missing = Except(current);
        if (missing.Count == 0)
            return ChangeOutcome.Repeated;
        var added = current.Except(this);
        var kinds = added.Select(static change => (change.Type, change.State)).ToHashSet();
        var rows = added.Select(static change => change.Row).ToHashSet();

        // Each attempt may create its own instances of new entities, such as audit records.
        if (missing.Count < Count)
            return missing.TrueForAll(change => IsInsertReplaced(change, EntityState.Added)) ? ChangeOutcome.Repeated : ChangeOutcome.PartlyAbandoned;
        if (missing.TrueForAll(change => IsInsertReplaced(change, EntityState.Modified)))
            return ChangeOutcome.Upserted;
        return missing.Exists(change => IsInsertReplaced(change, EntityState.Added) || rows.Contains(change.Row)) ? ChangeOutcome.Replaced : ChangeOutcome.Abandoned;

        bool IsInsertReplaced(Change change, EntityState newState) => change.State == EntityState.Added && kinds.Contains((change.Type, newState));
    }

    public bool IsSubsetOf(ChangeSet other) => Except(other).Count == 0;

    // The key of an added entity may change between attempts, and a row that is queried again has another entry.
    private List<Change> Except(ChangeSet other)
    {
        var byEntry = other._changes.ToLookup(static change => change.Entry);
        var byRow = other._changes.ToLookup(static change => change.Row);
        return [.. _changes.Where(change => !byEntry[change.Entry].Concat(byRow[change.Row]).Any(change.Overlaps))];
    }

    private sealed class Change(IUpdateEntry entry)
    {
        private readonly Dictionary<IProperty, object?> _modified = entry.EntityState != EntityState.Modified ? []
            : entry.EntityType.GetFlattenedProperties().Where(entry.IsModified)
                .ToDictionary(static property => property, property => KeepDecision(entry.GetCurrentValue(property)));

        public IUpdateEntry Entry { get; } = entry;

        public IEntityType Type => Entry.EntityType;

        public EntityState State { get; } = entry.EntityState;

        public (IEntityType Type, string Key) Row { get; } =
            (entry.EntityType, string.Join('\0', entry.EntityType.FindPrimaryKey()?.Properties.Select(key => entry.GetCurrentValue(key)) ?? []));

        public bool Overlaps(Change other) => _modified.Count == 0 || other._modified.Count == 0
            || (_modified.Keys.Where(other._modified.ContainsKey).ToList() is { Count: > 0 } shared
                && shared.TrueForAll(property => Equals(_modified[property], other._modified[property])));

        private static object? KeepDecision(object? value) => value is bool or Enum || (value is string text && !Guid.TryParse(text, out _)) ? value : null;
    }
}
