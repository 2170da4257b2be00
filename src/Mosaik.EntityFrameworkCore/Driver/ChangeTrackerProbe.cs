using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking.Internal;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>Reads the two facts about a change tracker that EF Core exposes only through its internal API.</summary>
internal sealed class ChangeTrackerProbe(DbContext db)
{
    private readonly IStateManager _stateManager = db.GetService<IStateManager>();
    private readonly Dictionary<string, object> _marker = new(StringComparer.Ordinal);
    private object? _markerEntry;

    /// <summary>Whether <c>SaveChanges</c> is writing. A transaction or savepoint that starts meanwhile is EF Core's own.</summary>
    public bool IsSaving => _stateManager.SavingChanges;

    /// <summary>Returns whether <c>ChangeTracker.Clear</c> was called since the last call of this method.</summary>
    public bool DetectClear()
    {
        // The tracker remembers the entry of a detached entity until it is cleared, but does not show that entry to the application.
        var previousEntry = _markerEntry;
        _markerEntry = OutboxSchema.GetRows(db).Entry(_marker).GetInfrastructure();
        return previousEntry is not null && previousEntry != _markerEntry;
    }
}
