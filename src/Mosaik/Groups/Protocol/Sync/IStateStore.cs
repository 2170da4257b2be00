namespace Mosaik.Groups.Protocol.Sync;

/// <summary>The machine as something that can be saved and loaded.</summary>
internal interface IStateStore : ISnapshotStore
{
    /// <summary>Replaces the state. An exception ends the group.</summary>
    void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces);

    /// <inheritdoc/>
    void ISnapshotStore.Restore(IReadOnlyList<ReadOnlyMemory<byte>> pieces, LogCursor cursor) => Load(pieces);
}

/// <summary>A state on its way to another member, or to the disk.</summary>
internal interface ISnapshotReader : IDisposable
{
    /// <summary>The next piece; never throws.</summary>
    SnapshotPiece TakeNext(out ReadOnlyMemory<byte> piece);
}

/// <summary>What <see cref="ISnapshotReader.TakeNext"/> found.</summary>
internal enum SnapshotPiece
{
    /// <summary>A piece.</summary>
    Piece,

    /// <summary>That was all.</summary>
    End,

    /// <summary>The machine cannot save itself.</summary>
    Failed,
}
