using Mosaik.Groups.Driver.Reporting;

namespace Mosaik.Groups;

/// <summary>
/// Watches a log index, which normally advances but moves back when entries are rolled back. This class is thread-safe.
/// </summary>
public sealed class PositionWatcher
{
    private readonly ObservedValue<GroupStatus> _status;
    private readonly Func<GroupStatus, LogIndex> _getPosition;
    private readonly Func<GroupStatus, long> _getChangeCount;
    private readonly Func<GroupStatus, long> _getRevertCount;
    private readonly Func<GroupStatus, Exception?> _getFailure;
    private readonly long _initialChangeCount;

    internal PositionWatcher(
        ObservedValue<GroupStatus> status,
        Func<GroupStatus, LogIndex> getPosition,
        Func<GroupStatus, long> getChangeCount,
        Func<GroupStatus, long> getRevertCount,
        Func<GroupStatus, Exception?> getFailure)
    {
        _status = status;
        _getPosition = getPosition;
        _getChangeCount = getChangeCount;
        _getRevertCount = getRevertCount;
        _getFailure = getFailure;
        _initialChangeCount = getChangeCount(status.Current);
    }

    /// <summary>Gets the current index.</summary>
    public LogIndex Current => _getPosition(_status.Current);

    /// <summary>Returns a condition that is met once the index has changed since this watcher was created.</summary>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Changed() =>
        GroupCondition<LogIndex>.Create(_status, s => _getChangeCount(s) != _initialChangeCount, _getPosition, _getFailure);

    /// <summary>Returns a condition that is met when the index exceeds its value at the time of this call.</summary>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Advanced()
    {
        var initialValue = Current;
        return GroupCondition<LogIndex>.Create(_status, s => _getPosition(s) > initialValue, _getPosition, _getFailure);
    }

    /// <summary>Returns a condition that is met when the index moves back after this call.</summary>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Reverted()
    {
        var initialValue = _getRevertCount(_status.Current);
        return GroupCondition<LogIndex>.Create(_status, s => _getRevertCount(s) != initialValue, _getPosition, _getFailure);
    }

    /// <summary>Returns a condition that is met when the watched index is at least <paramref name="index"/>.</summary>
    /// <param name="index">The index.</param>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Reaches(LogIndex index) =>
        GroupCondition<LogIndex>.Create(_status, s => _getPosition(s) >= index, _getPosition, _getFailure);

    /// <summary>
    /// Returns a condition that is met when the watched index is at least the end of <paramref name="range"/>.
    /// </summary>
    /// <param name="range">The range.</param>
    /// <returns>A condition that yields the position.</returns>
    public GroupCondition<LogIndex> Reaches(LogRange range) => Reaches(range.End);
}
