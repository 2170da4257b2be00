using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Rust;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Serves log entries to members that are catching up. The leader serves its whole log, and an online follower serves only committed
/// entries.
/// </summary>
/// <remarks>
/// A member first asks which range is available, and then fetches parts of it. A response is limited to the configured batch size and to
/// 4 MiB, although a single entry may be larger. It can carry the lineage, an id that tells separately bootstrapped logs apart. Peers without
/// the .NET protocol extensions, such as Rust nodes, are served by <see cref="RustReplayServer"/>.
/// </remarks>
internal sealed class LogReplayProvider : SyncProvider
{
    private readonly ISyncHost _host;
    private readonly RustReplayServer _rustServer;
    private readonly List<LogEntry> _responseEntries = [];

    public LogReplayProvider(ISyncHost host)
    {
        _host = host;
        _rustServer = new RustReplayServer(host, () => ServableRange);
    }

    public override TimeSpan NextDeadline => _rustServer.NextDeadline;

    private LogRange ServableRange
    {
        get
        {
            if (!_host.IsLeader && !_host.IsOnline)
                return default;
            var last = _host.Log.Last.Index;
            var end = _host.IsLeader || last < _host.Committed.Index ? last : _host.Committed.Index;
            return new LogRange(_host.Log.Available.Start, end);
        }
    }

    public override SyncMessageResult Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (ReplayMessage.Read(message, sender.SupportsExtensions))
        {
            case null:
                return SyncMessageResult.Malformed;
            case ReplayMessage.AvailabilityRequest when !sender.SupportsExtensions:
                _rustServer.OnAvailabilityRequest(sender);
                return SyncMessageResult.Handled;
            case ReplayMessage.AvailabilityRequest:
                _host.Send(sender.Peer, ReplayMessage.EncodeAvailabilityResponse(ServableRange, _host.LineageToSend));
                return SyncMessageResult.Handled;
            case ReplayMessage.FetchRequest request when request.Range.IsEmpty:
                return SyncMessageResult.Malformed;
            case ReplayMessage.FetchRequest request when !sender.SupportsExtensions:
                _rustServer.OnFetchRequest(sender, request.Range);
                return SyncMessageResult.Handled;
            case ReplayMessage.FetchRequest request:
                Serve(sender, request.Range);
                return SyncMessageResult.Handled;
            default:
                return SyncMessageResult.ForCatchUp; // a response, which belongs to this member's own catch-up
        }
    }

    public override void OnBondDown(BondView bond) => _rustServer.RemovePeer(bond.Peer);

    public override void Advance(TimeSpan now) => _rustServer.Advance(now);

    private void Serve(BondView sender, LogRange requestedRange)
    {
        var servableRange = ServableRange;
        var index = Math.Max(requestedRange.Start.Value, servableRange.Start.Value + 1); // Start is the last pruned index, or 0
        var end = Math.Min(requestedRange.End.Value, servableRange.End.Value);
        var entries = _responseEntries;
        var start = index;
        long bytes = 0;
        while (index <= end && entries.Count < _host.Settings.ReplayBatchSize
            && _host.Log.TryGet(new LogIndex(index), out var entry)
            && (entries.Count == 0 || bytes + entry.Bytes.Length <= _host.Settings.MaxReplayResponseBytes))
        {
            entries.Add(entry);
            bytes += entry.Bytes.Length;
            index++;
        }

        var range = entries.Count == 0 ? default : LogRange.FromBounds(start, index - 1);
        _host.Send(sender.Peer, ReplayMessage.EncodeFetchResponse(range, entries, _host.LineageToSend));
        entries.Clear();
    }
}
