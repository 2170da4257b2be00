using System.Collections;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>The unsaved changes of a context at one moment. Shows whether a later <c>SaveChanges</c> call repeats an earlier attempt.</summary>
internal sealed class TrackedChanges
{
    private readonly ChangeTracker _tracker;
    private readonly List<(EntityEntry Entry, EntityState State)> _entries;
    private readonly List<(PropertyEntry Property, object? Value)> _conflictingValues;

    // Values are compared only after a concurrency conflict, because auditing code changes timestamps in every attempt.
    public TrackedChanges(ChangeTracker tracker, Exception? failure = null)
    {
        _tracker = tracker;
        _entries = [.. tracker.Entries().Where(static entry => entry.State != EntityState.Unchanged).Select(static entry => (entry, entry.State))];
        _conflictingValues =
        [
            .. ((failure as DbUpdateConcurrencyException)?.Entries ?? []).SelectMany(static entry => entry.Properties)
                .Where(static property => property.IsModified).Select(static property => (property, property.CurrentValue)),
        ];
    }

    public bool AreAllUnsaved() => CountUnsaved() == _entries.Count && _conflictingValues.TrueForAll(static change =>
        change.Property.IsModified && StructuralComparisons.StructuralEqualityComparer.Equals(change.Property.CurrentValue, change.Value));

    public bool IsAnyUnsaved() => CountUnsaved() > 0;

    private int CountUnsaved() => _tracker.HasChanges() ? _entries.Count(static change => change.Entry.State == change.State) : 0;
}
