namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A built-in state machine that may fill most of the heap, so that its group must not keep a second copy of its data.</summary>
internal interface ILargeState
{
    /// <summary>
    /// The immutable copies that the state has made of parts of the commands that were just applied, in their order. The log refers to them
    /// instead of keeping its own, and clears the list.
    /// </summary>
    List<ReadOnlyMemory<byte>> CopiedValues { get; }

    /// <summary>Releases the data until a snapshot is loaded. Returns false if there is nothing worth releasing.</summary>
    bool TryUnload();
}
