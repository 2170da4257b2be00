namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A built-in state machine that may fill most of the heap, so that its group must not keep a second copy of its data.</summary>
internal interface ILargeState
{
    /// <summary>
    /// The immutable copies that the state has made of parts of the commands that were just applied, in their order. The log refers to them
    /// instead of keeping its own, and clears the list.
    /// </summary>
    List<ReadOnlyMemory<byte>> CopiedValues { get; }

    /// <summary>The estimated bytes of the state on the heap, which count against the node's quota. They are read after every step.</summary>
    long StateBytes { get; }

    /// <summary>The estimated bytes of the removals that a change feed remembers.</summary>
    long TombstoneBytes => 0;

    /// <summary>Releases the data until a snapshot is loaded. Returns false if there is nothing worth releasing.</summary>
    bool TryUnload();
}
