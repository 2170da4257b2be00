using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Driver;

/// <summary>Saves and loads snapshots of a state machine. An exception while saving is reported, and fails only that snapshot.</summary>
internal sealed class StateMachineSnapshotStore(Func<ISnapshotable> machine, GroupContext context) : IStateStore
{
    /// <summary>Whether the state machine is an <see cref="IIncrementalLoader"/>.</summary>
    public bool LoadsIncrementally { get; init; }

    /// <summary>The state machine, if it has indexes.</summary>
    public IIndexedState? IndexedState { get; init; }

    public bool HasIndexKeys => IndexedState is { HasIndexKeys: true };

    public SnapshotLoad? BeginLoad() => LoadsIncrementally ? ((IIncrementalLoader)machine()).BeginLoad() : null;

    public ISnapshotReader Save() => new SnapshotReader(machine().Save, context);

    public ISnapshotReader? SaveIndexKeys() => IndexedState is { HasIndexKeys: true } state ? new SnapshotReader(state.SaveIndexKeys, context) : null;

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks) => machine().Load(chunks);

    /// <summary>Like <see cref="Load"/>, but lets the state machine free each chunk as soon as it has read it.</summary>
    public void Consume(Queue<ReadOnlyMemory<byte>> chunks) => machine().Consume(chunks);

    private sealed class SnapshotReader : ISnapshotReader
    {
        private readonly GroupContext _context;
        private readonly IEnumerator<ReadOnlyMemory<byte>>? _chunks;

        public SnapshotReader(Func<IEnumerable<ReadOnlyMemory<byte>>> save, GroupContext context)
        {
            _context = context;
            try
            {
                _chunks = save().GetEnumerator();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                _context.ReportFailedSnapshot(error);
            }
        }

        public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
        {
            chunk = default;
            try
            {
                if (_chunks is null)
                    return SnapshotReadResult.Failed;
                if (!_chunks.MoveNext())
                {
                    _context.HasFailedSnapshot = false;
                    return SnapshotReadResult.End;
                }

                chunk = _chunks.Current;
                return SnapshotReadResult.Chunk;
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                _context.ReportFailedSnapshot(error);
                return SnapshotReadResult.Failed;
            }
        }

        public void Dispose()
        {
            try
            {
                _chunks?.Dispose();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                _context.ReportFailedSnapshot(error);
            }
        }
    }
}
