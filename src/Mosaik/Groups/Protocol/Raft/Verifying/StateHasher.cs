using System.IO.Hashing;

namespace Mosaik.Groups.Protocol.Raft.Verifying;

/// <summary>Hashes a captured state in slices, so that the group can apply commands in between.</summary>
internal sealed class StateHasher : IDisposable
{
    /// <summary>The scheme of the built-in data types. It must change if a release hashes the same state differently.</summary>
    public const ulong BuiltInScheme = 1;

    private readonly IEnumerator<int> _work;
    private readonly Func<StateHash?> _finish;
    private bool _hasWork;

    /// <summary>Enumerates the first element of the work, which must capture the state.</summary>
    /// <param name="work">Each element is the number of bytes that enumerating it has processed.</param>
    /// <param name="finish">Returns the hash after all the work, or null if the state cannot be compared.</param>
    public StateHasher(IEnumerable<int> work, Func<StateHash?> finish)
    {
        (_work, _finish) = (work.GetEnumerator(), finish);
        _hasWork = _work.MoveNext();
    }

    /// <summary>The number of bytes that have been processed.</summary>
    public long Bytes { get; private set; }

    public static StateHasher ForBuiltIn(IBuiltInMachine machine)
    {
        var hash = new XxHash3();
        return new(machine.HashState(hash), () => new StateHash(BuiltInScheme, hash.GetCurrentHashAsUInt64()));
    }

    /// <summary>Returns the work of hashing chunks. The result does not depend on where one chunk ends and the next starts.</summary>
    public static IEnumerable<int> Append(XxHash3 hash, IEnumerable<ReadOnlyMemory<byte>> chunks)
    {
        foreach (var chunk in chunks)
        {
            hash.Append(chunk.Span);
            yield return chunk.Length;
        }
    }

    /// <summary>Processes about <paramref name="maxBytes"/> more bytes. Returns false if work remains.</summary>
    public bool TryFinish(long maxBytes, out StateHash? hash)
    {
        for (var start = Bytes; _hasWork && Bytes - start < maxBytes; _hasWork = _work.MoveNext())
            Bytes += _work.Current;
        hash = _hasWork ? null : _finish();
        return !_hasWork;
    }

    public void Dispose() => _work.Dispose();
}
