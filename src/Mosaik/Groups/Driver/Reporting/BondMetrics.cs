using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>The <c>mosaik.groups.bonds.*</c> metrics of one group. A bond is the connection between two members.</summary>
internal sealed class BondMetrics(Meter meter, TagList labels)
{
    private readonly GuardedGauge _activeBonds = meter.CreateGauge<long>(
        "mosaik.groups.bonds.active", null, "Number of group members connected to this node.");
    private readonly GuardedCounter _bytesSent =
        meter.CreateCounter<long>("mosaik.groups.bonds.bytes.sent", "By", "Bytes sent to group members.");
    private readonly GuardedCounter _bytesReceived =
        meter.CreateCounter<long>("mosaik.groups.bonds.bytes.received", "By", "Bytes received from group members.");
    private readonly GuardedCounter _messagesSent =
        meter.CreateCounter<long>("mosaik.groups.bonds.messages.sent", null, "Messages sent to group members.");
    private readonly GuardedCounter _messagesReceived =
        meter.CreateCounter<long>(
            "mosaik.groups.bonds.messages.received", null, "Messages received from group members.");
    private readonly GuardedCounter _messagesSkipped = meter.CreateCounter<long>(
        "mosaik.groups.bonds.skipped", null, "Messages that were not sent because a member was behind.");
    private readonly GuardedCounter _entriesRejected = meter.CreateCounter<long>(
        "mosaik.groups.bonds.entries.rejected", null, "Peer entries that failed verification.");

    /// <summary>Initializes all time series to zero when the group is joined.</summary>
    public void Initialize()
    {
        GuardedCounter.Initialize(labels, _bytesSent, _bytesReceived, _messagesSent, _messagesReceived, _messagesSkipped, _entriesRejected);
        SetActiveCount(0);
    }

    public void SetActiveCount(int bonds) => _activeBonds.Record(bonds, labels);

    public void RecordSent(int messages, long bytes)
    {
        _messagesSent.Add(messages, labels);
        _bytesSent.Add(bytes, labels);
    }

    public void RecordReceived(long bytes)
    {
        _messagesReceived.Add(1, labels);
        _bytesReceived.Add(bytes, labels);
    }

    public void RecordSkipped() => _messagesSkipped.Add(1, labels);

    public void RecordRejectedEntries(int count) => _entriesRejected.Add(count, labels);
}
