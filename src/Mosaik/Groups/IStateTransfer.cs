using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A machine with <see cref="SnapshotSync"/> whose state reaches a late member in a way of its own: as a difference, in chunks from
/// many members, or from a store that all of them can read.
/// </summary>
/// <remarks>
/// The group still decides which state counts: it chooses the member, has the leader confirm the place in the log at which that one
/// makes its offer, and applies what follows. The machine only moves the bytes. That it does is part of the group's id.
/// </remarks>
public interface IStateTransfer : ISnapshotable
{
    /// <summary>How long <see cref="FetchAsync"/> may take before it is cancelled and another member is asked; default 10 minutes.</summary>
    TimeSpan FetchTimeout => TimeSpan.FromMinutes(10);

    /// <summary>
    /// Says how the state as it is at the call can be had, for example by the hashes of its chunks. Called between two commands, and
    /// quick like them. What it names has to stay for a while; a fetch that does not find it fails, and a new offer is asked for.
    /// </summary>
    /// <returns>At most <see cref="ISnapshotable.MaxPieceBytes"/>.</returns>
    ReadOnlyMemory<byte> Offer();

    /// <summary>
    /// Gets exactly the state of an offer. It runs beside the group's loop, so it must not change the machine: its result is given to
    /// <see cref="ISnapshotable.Load"/> if the group still wants it. An exception is logged, and another member is asked.
    /// </summary>
    /// <param name="source">The member that has made the offer.</param>
    /// <param name="offer">What its <see cref="Offer"/> has returned.</param>
    /// <param name="cancellationToken">Cancelled when the state is not wanted any more.</param>
    /// <returns>The pieces, as <see cref="ISnapshotable.Save"/> would have given them there.</returns>
    Task<IReadOnlyList<ReadOnlyMemory<byte>>> FetchAsync(PeerId source, ReadOnlyMemory<byte> offer, CancellationToken cancellationToken);
}
