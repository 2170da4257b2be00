using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Verifying;

namespace Mosaik.Jobs.Protocol;

// Hashes a work queue for the comparison between its members. Snapshots of equal queues can differ in the order of hash tables, and in the
// fields of an IdEntry that only report a job's status. The job lists and the ids are therefore hashed separately.
internal sealed partial class QueueReplicaCore
{
    /// <inheritdoc cref="Groups.Protocol.IBuiltInMachine.HashState"/>
    public IEnumerable<int> HashState(XxHash3 hash)
    {
        var work = StateHasher.Append(hash, Save(isPartial: true)).Concat(HashIds(hash, _ids.ToArray()));
        JobListHash[] lists = [.. _groups.SelectMany(static _ => Enum.GetValues<JobListKind>(), static (group, list) => new JobListHash(group, list))];
        try
        {
            foreach (var bytes in work.Concat(lists.SelectMany(static list => list.Walk())))
                yield return bytes;
            hash.Append(MemoryMarshal.AsBytes(Array.ConvertAll(lists, static list => list.Sum).AsSpan()));
        }
        finally
        {
            Array.ForEach(lists, static list => list.Dispose());
        }
    }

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
