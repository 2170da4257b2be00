namespace Mosaik.Groups.Protocol.Sync;

/// <summary>The machine as something that can be saved and loaded.</summary>
internal interface IStateStore : IKeptState
{
    /// <summary>Replaces the state. An exception ends the group.</summary>
    void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces);

    /// <inheritdoc/>
    void IKeptState.Restore(IReadOnlyList<ReadOnlyMemory<byte>> pieces, LogCursor cursor) => Load(pieces);
}

/// <summary>A state on its way to another member, or to the disk.</summary>
internal interface ISavedState : IDisposable
{
    /// <summary>The next piece; never throws.</summary>
    SavedPiece TakeNext(out ReadOnlyMemory<byte> piece);
}

/// <summary>What <see cref="ISavedState.TakeNext"/> found.</summary>
internal enum SavedPiece
{
    /// <summary>A piece.</summary>
    Piece,

    /// <summary>That was all.</summary>
    End,

    /// <summary>The machine cannot save itself.</summary>
    Failed,
}
