using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text;
using Mosaik.Groups.Protocol.Raft.Verifying;

namespace Mosaik.Groups.Driver.States;

/// <summary>Hashes the state of an application's state machine: its own checksum, or else its typed state, or else its handwritten snapshot.</summary>
internal static class ApplicationHashes
{
    // Compressed or encrypted bytes are recognized by how rarely two of them are equal: once in 256 pairs, and once in 20 for text.
    private const int MinBytesForRandomness = 32, MinPairsPerEqualPairIfRandom = 64;

    /// <summary>Whether <see cref="Capture"/> supports the state machine. A snapshot for a custom transfer may be too costly to take.</summary>
    public static bool CanHash(object machine, bool usesSnapshots) =>
        IsExact(machine) || (usesSnapshots && machine is ISnapshotable and not IStateTransfer);

    /// <summary>Whether different hashes prove different states. A handwritten snapshot may also contain what is not replicated.</summary>
    public static bool IsExact(object machine) => machine is IStateChecksum or ISnapshotable { TypedState: not null };

    /// <summary>Captures the current state. An exception from the state machine is reported, and the state is then not compared.</summary>
    public static StateHasher Capture(object machine, Action<Exception> onFailed)
    {
        StateHash? hash = null;
        return new(HashGuarded(), () => hash);

        IEnumerable<int> HashGuarded()
        {
            using var work = Hash(machine, result => hash = result is { } value ? new StateHash(GetBuildScheme(machine), value) : null).GetEnumerator();
            while (TryMoveNext(work))
                yield return work.Current;
        }

        bool TryMoveNext(IEnumerator<int> work)
        {
            try
            {
                return work.MoveNext();
            }
            catch (Exception error)
            {
                // This includes a lack of memory for the copy. All members hash at once, so that would otherwise stop the whole group.
                onFailed(error);
                return false;
            }
        }
    }

    private static IEnumerable<int> Hash(object machine, Action<ulong?> setResult)
    {
        if (machine is IStateChecksum checksum)
        {
            setResult(checksum.GetChecksum());
            yield break;
        }

        var snapshotable = (ISnapshotable)machine;
        if (snapshotable.TypedState is { } state)
        {
            var (bytes, computeHash) = state.CaptureForHash();
            yield return bytes;
            setResult(computeHash());
            yield break;
        }

        // Equal states can be saved in different orders, so only the frequency of each byte value is compared.
        var counts = new long[byte.MaxValue + 1];
        var unreportedBytes = 0L;
        foreach (var chunk in snapshotable.Save())
        {
            foreach (var value in chunk.Span)
                counts[value]++;
            if (snapshotable.HasImmutablePieces)
                yield return chunk.Length;
            else
                unreportedBytes += chunk.Length;
        }

        yield return (int)Math.Min(unreportedBytes, int.MaxValue);
        if (!LooksRandom(counts))
            setResult(XxHash3.HashToUInt64(MemoryMarshal.AsBytes(counts.AsSpan())));
    }

    // The library cannot see whether a release has changed how equal states are written, so it compares only the members that run the same build.
    private static ulong GetBuildScheme(object machine) =>
        XxHash3.HashToUInt64([.. machine.GetType().Module.ModuleVersionId.ToByteArray(), .. Encoding.UTF8.GetBytes(machine.GetType().ToString())]);

    // Compression turns another order into other bytes.
    private static bool LooksRandom(long[] counts)
    {
        double total = counts.Sum();
        return total >= MinBytesForRandomness && MinPairsPerEqualPairIfRandom * counts.Sum(static count => count * (count - 1.0)) < total * (total - 1);
    }
}
