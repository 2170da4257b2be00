using System.Buffers.Binary;
using System.Text;
using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The jobs that a table's transactions have committed, which are kept apart from the table's own rows. Queues are identified by their
/// address: a string with the queue's name and id.
/// </summary>
internal sealed class TableOutbox : OutboxRows
{
    public const int RequiredFeatureLevel = 3; // the version of the table's command set that supports the outbox
    public const int RowIdBytes = 16;

    /// <summary>Encodes a job as a table write. The sort key holds the queue's address. The content is the row's random id, then the job.</summary>
    public static RowWrite CreateWrite(string queue, UInt128 id, byte[] job)
    {
        var content = new byte[RowIdBytes + job.Length];
        BinaryPrimitives.WriteUInt128LittleEndian(content, id);
        job.CopyTo(content, RowIdBytes);
        return new RowWrite(WriteKind.Enqueue, Encoding.UTF8.GetBytes(queue), content);
    }

    public static string GetQueueAddress(RowWrite write) => Encoding.UTF8.GetString(write.SortKey);

    public void Add(RowWrite write, long time)
    {
        // A replicated state machine must be deterministic, so a new cursor reuses the first row's random id as the outbox's id.
        var rowId = BinaryPrimitives.ReadUInt128LittleEndian(write.Content);
        var row = new OutboxRow(rowId, time, write.Content[RowIdBytes..]);
        Append(GetQueueAddress(write), initialCursor: new OutboxCursor(rowId, Token: 0), [row]);
    }
}
