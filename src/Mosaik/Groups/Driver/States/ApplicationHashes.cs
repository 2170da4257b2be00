using System.IO.Hashing;
using System.Text;
using Mosaik.Groups.Protocol.Raft.Verifying;

namespace Mosaik.Groups.Driver.States;

/// <summary>Hashes the state of an application's state machine: its own checksum, or else its typed state.</summary>
internal static class ApplicationHashes
{
    /// <summary>
    /// Whether <see cref="Capture"/> supports the state machine. Different handwritten snapshots prove nothing, because they may have
    /// another order or contain what is not replicated.
    /// </summary>
    public static bool CanHash(object machine) => machine is IStateChecksum or ISnapshotable { TypedState: not null };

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
        }
        else if (machine is ISnapshotable { TypedState: { } state })
        {
            var (bytes, computeHash) = state.CaptureForHash();
            yield return bytes;
            setResult(computeHash());
        }
    }

    // The library cannot see whether a release has changed how equal states are written, so it compares only the members that run the same build.
    private static ulong GetBuildScheme(object machine) =>
        XxHash3.HashToUInt64([.. machine.GetType().Module.ModuleVersionId.ToByteArray(), .. Encoding.UTF8.GetBytes(machine.GetType().ToString())]);
}
