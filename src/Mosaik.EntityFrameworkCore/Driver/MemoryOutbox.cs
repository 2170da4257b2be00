using Mosaik.Groups.Driver;
using Mosaik.Jobs.Driver.Outbox;
using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// The committed jobs of a test's in-memory database, which the forwarder cannot read in the background. The jobs are as durable as that
/// database, and like its rows they are limited only by the memory of the process.
/// </summary>
internal sealed class MemoryOutbox(GroupsContext context)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, List<OutboxRow>> _rows = new(StringComparer.Ordinal);
    private readonly Dictionary<string, OutboxCursor> _cursors = new(StringComparer.Ordinal);

    public void Add(string address, OutboxRow row)
    {
        lock (_lock)
        {
            if (_rows.TryAdd(address, []))
                _cursors[address] = new(OutboxForwarder.CreateRandomId(context), 0);
            _rows[address].Add(row);
        }
    }

    public Dictionary<string, long> GetOldestRowTimes()
    {
        lock (_lock)
            return _rows.Where(static queue => queue.Value.Count > 0).ToDictionary(static queue => queue.Key, static queue => queue.Value[0].CreatedAt, StringComparer.Ordinal);
    }

    public OutboxPage? Read(string address, int maxRows)
    {
        lock (_lock)
            return _rows.GetValueOrDefault(address) is [_, ..] rows ? new(address, _cursors[address], [.. rows.Take(maxRows)]) : null;
    }

    public bool Acknowledge(OutboxAck ack)
    {
        lock (_lock)
        {
            if (_cursors[ack.Queue] != ack.ExpectedCursor)
                return false;
            _cursors[ack.Queue] = ack.ExpectedCursor with { Token = ack.Token };
            var ids = ack.Ids.ToHashSet();
            return ack.IndicatesRestore(_rows[ack.Queue].RemoveAll(row => ids.Contains(row.Id)));
        }
    }
}
