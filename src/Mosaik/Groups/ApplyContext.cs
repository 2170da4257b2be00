using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>Describes the log position of the commands that a state machine is applying.</summary>
/// <param name="GroupId">The id of the group.</param>
/// <param name="NetworkId">The id of the network.</param>
/// <param name="Committed">
/// The log position just before the commands. Command k of a batch (zero-based) has the index <c>Committed.Index + 1 +
/// k</c>.
/// </param>
/// <param name="Term">The Raft term of the commands.</param>
/// <param name="LogPosition">
/// The position of the last entry in this node's log. It differs between nodes and must not affect the state.
/// </param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct ApplyContext(
    GroupId GroupId, NetworkId NetworkId, LogCursor Committed, Term Term, LogCursor LogPosition)
{
    private readonly DateTimeOffset? _time;

    /// <summary>
    /// Gets the time at which the leader accepted the command, according to the clocks of a quorum of voters, with millisecond precision.
    /// The value is the same on all members and never decreases. All commands of a batch have the same time.
    /// </summary>
    /// <exception cref="InvalidOperationException">The group was joined without <see cref="GroupOptions.AgreesOnTime"/>.</exception>
    public DateTimeOffset Time
    {
        get => _time ?? throw new InvalidOperationException(
            "The time is available to a state machine only if all members set "
                + $"GroupOptions.{nameof(GroupOptions.AgreesOnTime)} to true.");
        init => _time = value;
    }

    /// <summary>
    /// The active feature level (the state machine version that the members have agreed on) when these commands are applied. It is the same
    /// on all members. The field stores the level minus one, so that the default is 1.
    /// </summary>
    internal int FeatureLevel { get => field + 1; init => field = value - 1; }

    /// <summary>Receives the jobs of the commands. Null discards them.</summary>
    internal IJobSink? Jobs { get; init; }

    /// <summary>Returns the context for the command that is <paramref name="commandCount"/> positions later in the same batch.</summary>
    internal ApplyContext Advance(int commandCount) =>
        commandCount == 0 ? this : this with { Committed = new LogCursor(Term, new LogIndex(Committed.Index.Value + (ulong)commandCount)) };

    /// <summary>Replaces the compiler-generated method, which would throw when <see cref="Time"/> is not available.</summary>
    private bool PrintMembers(StringBuilder text)
    {
        text.Append(
            CultureInfo.InvariantCulture,
            $"GroupId = {GroupId}, NetworkId = {NetworkId}, Committed = {Committed}, Term = {Term}, LogPosition = {LogPosition}");
        if (_time is { } time)
            text.Append(CultureInfo.InvariantCulture, $", Time = {time:O}");
        return true;
    }
}
