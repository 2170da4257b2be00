using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A machine that moves its state to other members by itself.</summary>
internal interface IFetchingStore : IStateStore
{
    /// <summary>What others get in place of the state as it is now: pieces that say where it is to be had.</summary>
    ISnapshotReader Offer();

    /// <summary>Begins to get the state. Nothing of the machine changes.</summary>
    IStateFetch Fetch(PeerId source, IReadOnlyList<ReadOnlyMemory<byte>> pieces);
}

/// <summary>A state that the machine is getting by itself. One that nobody has looked at for some seconds is given up.</summary>
internal interface IStateFetch
{
    /// <summary>How far it is.</summary>
    /// <param name="pieces">When it is done, what <see cref="IStateStore.Load"/> takes.</param>
    FetchProgress Look(out IReadOnlyList<ReadOnlyMemory<byte>> pieces);
}

/// <summary>What <see cref="IStateFetch.Look"/> found.</summary>
internal enum FetchProgress
{
    /// <summary>Not yet.</summary>
    Running,

    /// <summary>The state is there.</summary>
    Done,

    /// <summary>It will not come.</summary>
    Failed,
}
