using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>Where in the log applied commands are.</summary>
/// <param name="GroupId">The group.</param>
/// <param name="NetworkId">The network.</param>
/// <param name="Committed">
/// The cursor before the commands: the k-th of a batch, counted from 0, has the index <c>Committed.Index + 1 + k</c>.
/// </param>
/// <param name="Term">The term of the commands.</param>
/// <param name="LogPosition">The last entry of this node's log. Differs from node to node: it must not influence
/// state.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct ApplyContext(
    GroupId GroupId, NetworkId NetworkId, LogCursor Committed, Term Term, LogCursor LogPosition)
{
    private readonly DateTimeOffset? _time;

    /// <summary>
    /// What the leader's clock said when it took the command, in whole milliseconds: the same on all members, and never less than for the
    /// command before. The commands of a batch have one time.
    /// </summary>
    /// <exception cref="InvalidOperationException">The group was joined without <see cref="GroupOptions.AgreesOnTime"/>.</exception>
    public DateTimeOffset Time
    {
        get => _time ?? throw new InvalidOperationException(
            "The time is available to a state machine only if all members set "
                + $"GroupOptions.{nameof(GroupOptions.AgreesOnTime)} to true.");
        init => _time = value;
    }

    /// <summary>The context of a later command of the same batch.</summary>
    internal ApplyContext After(int commands) =>
        commands == 0 ? this : this with { Committed = new LogCursor(Term, new LogIndex(Committed.Index.Value + (ulong)commands)) };

    /// <summary>The one that the compiler writes would ask for a time where there is none.</summary>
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
