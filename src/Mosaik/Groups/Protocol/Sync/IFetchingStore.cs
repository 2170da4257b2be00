using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A state machine that transfers its snapshots by its own means.</summary>
internal interface IFetchingStore : IStateStore
{
    /// <summary>Returns pieces that describe where the current snapshot can be fetched.</summary>
    ISnapshotReader Offer();

    /// <summary>Starts to fetch a snapshot, without changing the state machine.</summary>
    IStateFetch Fetch(PeerId source, IReadOnlyList<ReadOnlyMemory<byte>> pieces);
}

/// <summary>A transfer that the state machine runs. It is canceled if it is not polled for several seconds.</summary>
internal interface IStateFetch
{
    /// <summary>Polls the transfer. When it is done, the pieces are the argument of <see cref="IStateStore.Load"/>.</summary>
    FetchProgress Poll(out IReadOnlyList<ReadOnlyMemory<byte>> pieces);
}

/// <summary>The status of an <see cref="IStateFetch"/>.</summary>
internal enum FetchProgress
{
    Running,
    Done,
    Failed,
}
