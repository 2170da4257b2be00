using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Wraps a state machine, and prepends a chunk to its snapshots for state that the library owns, such as the replicated clock.</summary>
/// <param name="machine">The wrapped state machine.</param>
/// <param name="description">Names the content of the first chunk in error messages.</param>
/// <param name="save">Creates the first chunk.</param>
/// <param name="load">Restores the library's state from the first chunk.</param>
internal sealed class PrefixedSnapshot(ISnapshotable machine, string description, Func<ReadOnlyMemory<byte>> save, Action<ReadOnlySpan<byte>> load)
    : ISnapshotable, IIncrementalLoader
{
    public IEnumerable<ReadOnlyMemory<byte>> Save() => machine.Save().Prepend(save());

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

    /// <summary>Like <see cref="Load"/>, but dequeues each chunk so that its memory can be freed early.</summary>
    public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
    {
        LoadPrefix(pieces.TryDequeue(out var prefix) ? prefix : default(ReadOnlyMemory<byte>?));
        machine.Consume(pieces);
    }

    /// <summary>Starts a load of a state machine that is an <see cref="IIncrementalLoader"/>.</summary>
    public SnapshotLoad BeginLoad()
    {
        var (inner, prefix) = (((IIncrementalLoader)machine).BeginLoad(), default(ReadOnlyMemory<byte>?));
        return inner with { Add = Add, Complete = Complete };

        void Add(ReadOnlyMemory<byte> chunk)
        {
            if (prefix is null)
                prefix = chunk;
            else
                inner.Add(chunk);
        }

        void Complete()
        {
            LoadPrefix(prefix);
            inner.Complete();
        }
    }

    private void LoadPrefix(ReadOnlyMemory<byte>? prefix) => load((prefix ?? throw new MosaikDecodeException($"the snapshot lacks {description}", 0)).Span);
}
