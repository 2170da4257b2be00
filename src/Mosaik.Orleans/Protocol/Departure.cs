namespace Mosaik.Orleans.Protocol;

/// <summary>Another silo with which this one has a bond.</summary>
/// <param name="Votes">Whether it is in the roster; if not, it takes the place of one that goes.</param>
/// <param name="HasStopped">Whether it has said that it needs the table no more.</param>
internal readonly record struct Fellow(bool Votes, bool HasStopped);

/// <summary>What a silo that has stopped sees of the group, and whether its node may leave.</summary>
/// <param name="Silo">Its address, as in its row.</param>
/// <param name="Votes">Whether it is in the roster.</param>
/// <param name="Voters">How many the roster has now.</param>
/// <param name="Replicas">How many it is to have.</param>
/// <param name="Fellows">The other silos that are there.</param>
/// <param name="Rows">Its copy of the table.</param>
internal sealed record Departure(string Silo, bool Votes, int Voters, int Replicas, Fellow[] Fellows, Row[] Rows)
{
    /// <remarks>That there is no leader says nothing: the one that has just left may have led.</remarks>
    public bool IsDue => Present < Quorum || HaveAllStopped || (IsNext && !IsReplacing && OthersPresent >= Quorum);

    private int Quorum => (Voters / 2) + 1;

    private int OthersPresent => Fellows.Count(static fellow => fellow.Votes);

    private int Present => OthersPresent + (Votes ? 1 : 0);

    /// <remarks>The rows are not enough: a silo may not have heard yet that its last write was committed, and needs a leader to tell it.</remarks>
    private bool HaveAllStopped =>
        Array.TrueForAll(Rows, static row => row.Status == Row.Dead) && Array.TrueForAll(Fellows, static fellow => fellow.HasStopped);

    /// <summary>Silos leave in the order in which they died, so that no two count on each other.</summary>
    private bool IsNext
    {
        get
        {
            var diedAt = Array.Find(Rows, row => row.Silo == Silo && row.Status == Row.Dead)?.Revision ?? long.MaxValue;
            return Fellows.Length <= Rows.Count(row => row.Silo != Silo && (row.Status != Row.Dead || row.Revision > diedAt));
        }
    }

    /// <summary>A roster that replaces a voter has one more for a moment, and needs a greater majority.</summary>
    private bool IsReplacing => Voters != Replicas || (Present < Voters && Present < Fellows.Length + 1);
}
