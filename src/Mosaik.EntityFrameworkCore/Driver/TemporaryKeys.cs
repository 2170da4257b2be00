using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Update;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Tracks the added entities whose keys the database has yet to generate. A search of the change tracker for each job of a large batch would
/// take quadratic time.
/// </summary>
internal sealed class TemporaryKeys
{
    private readonly Stack<IUpdateEntry> _entries;
    private readonly ContextInternals _internals;

    public TemporaryKeys(DbContext db, ContextInternals internals)
    {
        (_entries, _internals) = (new(internals.Changes.Where(HasTemporaryKey)), internals);
        db.ChangeTracker.Tracked += (_, tracked) => // a pool removes the handler with the rest of the context's state
        {
            if (!tracked.FromQuery && HasTemporaryKey(ContextInternals.GetUpdateEntry(tracked.Entry)))
                _entries.Push(ContextInternals.GetUpdateEntry(tracked.Entry));
        };
    }

    /// <summary>Returns the type of an entity that still lacks its key, or null.</summary>
    public string? FindEntityType()
    {
        for (; _entries.TryPeek(out var entry); _entries.Pop())
        {
            if (_internals.GetState(entry.ToEntityEntry()) == EntityState.Added && HasTemporaryKey(entry))
                return entry.EntityType.ShortName();
        }

        return null;
    }

    private static bool HasTemporaryKey(IUpdateEntry entry) =>
        !OutboxSchema.IsRow(entry.EntityType) && entry.EntityType.FindPrimaryKey()?.Properties.Any(entry.HasTemporaryValue) == true;
}
