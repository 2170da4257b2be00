using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A state machine that transfers its snapshots with a custom mechanism instead of the group's snapshot protocol.</summary>
internal interface IFetchingStore : IStateStore
{
    /// <summary>Returns a description, in chunks, of where the current snapshot can be fetched.</summary>
    ISnapshotReader CreateOffer();

    /// <summary>Starts fetching the snapshot that a peer's <see cref="CreateOffer"/> has described. It does not change the state machine.</summary>
    IStateFetch StartFetch(PeerId source, IReadOnlyList<ReadOnlyMemory<byte>> chunks);
}

/// <summary>A transfer that the state machine runs. It is canceled if it is not polled for several seconds.</summary>
internal interface IStateFetch
{
    /// <summary>
    /// Polls the transfer. When the result is Done, the caller passes <paramref name="chunks"/> to <see cref="IStateStore.Load"/>.
    /// </summary>
    FetchProgress Poll(out IReadOnlyList<ReadOnlyMemory<byte>> chunks);
}

/// <summary>The status of an <see cref="IStateFetch"/>.</summary>
internal enum FetchProgress
{
    Running,
    Done,
    Failed,
}
