using Mosaik.Collections.Protocol;
using Mosaik.Simulation.Collections.Kinds;

namespace Mosaik.Simulation.Collections;

/// <summary>The state that a member exposed at one revision.</summary>
/// <param name="Member">A description of the member at that time.</param>
/// <param name="State">The state, whose bytes have to be the same everywhere.</param>
/// <param name="Content">The same state through the public API, decoded lazily.</param>
internal sealed record Observation(string Member, CollectionState State, Func<Content> Content)
{
    /// <summary>Whether another state has the same items in the same order, byte for byte.</summary>
    public bool IsSame(CollectionState other)
    {
        if (ReferenceEquals(State, other))
            return true;
        if (State.Items.Count != other.Items.Count || State.ByPriority.Count != other.ByPriority.Count)
            return false;
        var (mine, theirs) = (State.Items.GetEnumerator(), other.Items.GetEnumerator());
        while (mine.MoveNext() && theirs.MoveNext())
        {
            if (!mine.Current.Bytes.SequenceEqual(theirs.Current.Bytes))
                return false;
        }

        (mine, theirs) = (State.ByPriority.GetEnumerator(), other.ByPriority.GetEnumerator());
        while (mine.MoveNext() && theirs.MoveNext())
        {
            if (!mine.Current.Bytes.SequenceEqual(theirs.Current.Bytes))
                return false;
        }

        return true;
    }
}
