using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A state machine that uses <see cref="SnapshotSync"/> and transfers its state to new or lagging members with a custom
/// mechanism, for example as a diff, in chunks from several members, or through shared storage.
/// </summary>
/// <remarks>
/// The source member creates an <i>offer</i>, which describes how to fetch its state. The group chooses the source member, has the leader
/// confirm the offer's log position, and applies later log entries after the transfer. The state machine only transfers the bytes.
/// Implementing this interface changes the group id.
/// </remarks>
public interface IStateTransfer : ISnapshotable
{
    /// <summary>
    /// Gets how long <see cref="FetchAsync"/> may run before it is canceled and another member is asked. The default is
    /// 10 minutes.
    /// </summary>
    TimeSpan FetchTimeout => TimeSpan.FromMinutes(10);

    /// <summary>
    /// Describes how to fetch the current state, for example by listing the hashes of its chunks. It is called between
    /// commands and must be fast. The described data should stay available for a while; if a fetch cannot find it, the
    /// fetch fails and a new offer is requested.
    /// </summary>
    /// <returns>The offer.</returns>
    ReadOnlyMemory<byte> Offer();

    /// <summary>
    /// Fetches exactly the state that an offer describes. This method runs concurrently with the group's event loop and must not modify the
    /// state machine. If the state is still needed afterwards, the group passes the result to <see cref="ISnapshotable.Load"/>. If this
    /// method throws, the group logs the exception and requests an offer from another member.
    /// </summary>
    /// <param name="source">The member that made the offer.</param>
    /// <param name="offer">The result of <see cref="Offer"/> on that member.</param>
    /// <param name="cancellationToken">Canceled when the state is no longer needed.</param>
    /// <returns>The chunks that <see cref="ISnapshotable.Save"/> would have returned on that member.</returns>
    Task<IReadOnlyList<ReadOnlyMemory<byte>>> FetchAsync(PeerId source, ReadOnlyMemory<byte> offer, CancellationToken cancellationToken);
}
