using System.Globalization;
using Mosaik.Groups;

namespace Mosaik.Collections;

/// <summary>
/// The version of a collection's state: the log index of the last entry that the state includes, or 0 before the first entry. For a table,
/// the revision is a count of changes instead of a log index. Revisions of different collections cannot be compared.
/// </summary>
/// <remarks>
/// The revision increases with every batch of writes. It can decrease only when this node's log is replaced by another member's log, for
/// example after a network partition. A restore or recovery of a collection with a quorum raises the revision above those of all discarded
/// writes, so store revisions as 64-bit numbers.
/// </remarks>
/// <param name="Value">The log index.</param>
public readonly partial record struct Revision(ulong Value) : IComparable<Revision>
{
    /// <inheritdoc/>
    public int CompareTo(Revision other) => Value.CompareTo(other.Value);

    /// <summary>Returns the revision as a decimal number.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);

    /// <summary>Converts a revision to the log index in the collection's group.</summary>
    /// <param name="revision">A revision.</param>
    public static explicit operator LogIndex(Revision revision) => new(revision.Value);
}
