using Mosaik.Groups.Driver.Reporting;

namespace Mosaik.Groups;

/// <summary>
/// Watches a log index, which normally advances but moves back when entries are rolled back. This class is thread-safe.
/// </summary>
public sealed class PositionWatcher
{
    private readonly ObservedValue<GroupStatus> _status;
    private readonly Func<GroupStatus, LogIndex> _position;
    private readonly Func<GroupStatus, long> _changes;
    private readonly Func<GroupStatus, long> _reverts;
    private readonly Func<GroupStatus, Exception?> _getFailure;
    private readonly long _changesAtStart;

    internal PositionWatcher(
        ObservedValue<GroupStatus> status,
        Func<GroupStatus, LogIndex> position,
        Func<GroupStatus, long> changes,
        Func<GroupStatus, long> reverts,
        Func<GroupStatus, Exception?> getFailure)
    {
        _status = status;
        _position = position;
        _changes = changes;
        _reverts = reverts;
        _getFailure = getFailure;
        _changesAtStart = changes(status.Current);
    }

    /// <summary>Gets the current index.</summary>
    public LogIndex Current => _position(_status.Current);

    /// <summary>Returns a condition that is met once the index has changed since this watcher was created.</summary>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Changed() =>
        GroupCondition<LogIndex>.On(_status, s => _changes(s) != _changesAtStart, _position, _getFailure);

    /// <summary>Returns a condition that is met when the index exceeds its value at the time of this call.</summary>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Advanced()
    {
        var start = Current;
        return GroupCondition<LogIndex>.On(_status, s => _position(s) > start, _position, _getFailure);
    }

    /// <summary>Returns a condition that is met when the index moves back after this call.</summary>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Reverted()
    {
        var start = _reverts(_status.Current);
        return GroupCondition<LogIndex>.On(_status, s => _reverts(s) != start, _position, _getFailure);
    }

    /// <summary>Returns a condition that is met when the watched index is at least <paramref name="index"/>.</summary>
    /// <param name="index">The index.</param>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Reaches(LogIndex index) =>
        GroupCondition<LogIndex>.On(_status, s => _position(s) >= index, _position, _getFailure);

    /// <summary>
    /// Returns a condition that is met when the watched index is at least the end of <paramref name="range"/>.
    /// </summary>
    /// <param name="range">The range.</param>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Reaches(LogRange range) => Reaches(range.End);
}
