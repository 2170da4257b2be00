using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Verifying;

namespace Mosaik.Jobs.Protocol;

// Hashes a work queue for the comparison between its members. Snapshots of equal queues can differ in two parts, which are replaced here:
// the order of hash tables, and the fields of an IdEntry that only report a job's status.
internal sealed partial class QueueReplicaCore
{
    /// <inheritdoc cref="Groups.Protocol.IBuiltInMachine.HashState"/>
    public IEnumerable<int> HashState(XxHash3 hash) => StateHasher.Append(hash, Save(isCanonical: true)).Concat(HashIds(hash, _ids.ToArray()));

    private static IEnumerable<int> HashIds(XxHash3 hash, IdEntry[] entries)
    {
        var sum = 0UL;
        foreach (var entry in entries)
        {
            var seed = XxHash3.HashToUInt64(MemoryMarshal.AsBytes([entry.CopyCount, entry.WindowOrExpiresAt, entry.IsReusable ? 1 : 0]));
            sum += XxHash3.HashToUInt64(MemoryMarshal.AsBytes(entry.Id.AsSpan()), unchecked((long)seed));
            yield return (int)JobIds.GetSize(entry.Id);
        }

        hash.Append(BitConverter.GetBytes(sum));
    }
}
