namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A state machine whose snapshots can be sent to other members.</summary>
internal interface IStateStore : ISnapshotStore
{
    /// <summary>Replaces the state with a snapshot. An exception stops the group.</summary>
    void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces);

    /// <inheritdoc cref="ISnapshotable.Consume"/>
    void Consume(Queue<ReadOnlyMemory<byte>> pieces) => Load([.. pieces]);

    /// <inheritdoc/>
    void ISnapshotStore.Restore(IEnumerable<ReadOnlyMemory<byte>> pieces, LogCursor cursor) => Consume(new(pieces));
}

/// <summary>Reads a snapshot in chunks, for another member or for the journal.</summary>
internal interface ISnapshotReader : IDisposable
{
    /// <summary>Returns the next chunk. It never throws.</summary>
    SnapshotPiece TakeNext(out ReadOnlyMemory<byte> piece);
}

/// <summary>The result of <see cref="ISnapshotReader.TakeNext"/>.</summary>
internal enum SnapshotPiece
{
    Piece,
    End,

    /// <summary>The state machine has failed to produce its snapshot.</summary>
    Failed,
}
