using Mosaik.Groups.Driver.Telling;

namespace Mosaik.Groups;

/// <content>What the group keeps, and who is there to keep it.</content>
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Whether every one of the <see cref="Voters"/> has on its disk what it acknowledges, as far as this node knows: then nothing that was
    /// acknowledged is lost when all of them stop. Always false with <see cref="Safety.Available"/>.
    /// </summary>
    public bool IsDurable => Status.Core.IsDurable;

    /// <summary>
    /// Why too few voters are there to elect a leader, as a clause for people: "2 of 3 voters have lost their memory". Null when there are
    /// enough, and with <see cref="Safety.Available"/>.
    /// </summary>
    public string? MissingVoters => AttendanceText.Of(Status.Core);

    /// <summary>
    /// Whether this process has been online and has found its place: with <see cref="Safety.Majority(int)"/> it is a voter and the one that
    /// it replaces is none any more, or it is not needed as one. It stays true whatever happens to others, so it suits a readiness check: a
    /// rolling restart that goes on earlier can cost the majority.
    /// </summary>
    public bool HasSettled => Status.HasSettled;
}
