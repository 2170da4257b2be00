using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A state machine that transfers its snapshots with a custom mechanism instead of the group's snapshot protocol.</summary>
internal interface IFetchingStore : IStateStore
{
    /// <summary>Returns a description, in chunks, of where the current snapshot can be fetched.</summary>
    ISnapshotReader Offer();

    /// <summary>Starts fetching the snapshot that a peer's <see cref="Offer"/> has described. It does not change the state machine.</summary>
    IStateFetch Fetch(PeerId source, IReadOnlyList<ReadOnlyMemory<byte>> pieces);
}

/// <summary>A transfer that the state machine runs. It is canceled if it is not polled for several seconds.</summary>
internal interface IStateFetch
{
    /// <summary>
    /// Polls the transfer. When the result is Done, the caller passes <paramref name="pieces"/> to <see cref="IStateStore.Load"/>.
    /// </summary>
    FetchProgress Poll(out IReadOnlyList<ReadOnlyMemory<byte>> pieces);
}

/// <summary>The status of an <see cref="IStateFetch"/>.</summary>
internal enum FetchProgress
{
    Running,
    Done,
    Failed,
}
