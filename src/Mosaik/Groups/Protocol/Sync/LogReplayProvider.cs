using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Rust;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Serves log entries to members that are catching up. The leader serves its whole log, and an online follower serves only committed
/// entries.
/// </summary>
/// <remarks>
/// A response is limited to the configured batch size and to 4 MiB, although a single entry may be larger. Rust peers are served by
/// <see cref="LegacyReplayServer"/>.
/// </remarks>
internal sealed class LogReplayProvider : SyncProvider
{
    private readonly ISyncHost _host;
    private readonly LegacyReplayServer _legacy;
    private readonly List<LogEntry> _responseEntries = [];

    public LogReplayProvider(ISyncHost host)
    {
        _host = host;
        _legacy = new LegacyReplayServer(host, () => Served);
    }

    public override TimeSpan NextDeadline => _legacy.NextDeadline;

    private LogRange Served
    {
        get
        {
            if (!_host.IsLeader && !_host.Online)
                return default;
            var last = _host.Log.Last.Index;
            var end = _host.IsLeader || last < _host.Committed.Index ? last : _host.Committed.Index;
            return new LogRange(_host.Log.Available.Start, end);
        }
    }

    public override SyncReception Receive(BondView sender, ReadOnlyMemory<byte> message)
    {
        switch (ReplayMessage.Read(message, sender.IsExtended))
        {
            case null:
                return SyncReception.Malformed;
            case ReplayMessage.AvailabilityRequest when !sender.IsExtended:
                _legacy.Offer(sender);
                return SyncReception.Handled;
            case ReplayMessage.AvailabilityRequest:
                _host.Send(sender.Peer, ReplayMessage.AvailabilityResponseFrame(Served, _host.LineageToSend));
                return SyncReception.Handled;
            case ReplayMessage.FetchRequest request when request.Range.IsEmpty:
                return SyncReception.Malformed;
            case ReplayMessage.FetchRequest request when !sender.IsExtended:
                _legacy.Fetch(sender, request.Range);
                return SyncReception.Handled;
            case ReplayMessage.FetchRequest request:
                Serve(sender, request.Range);
                return SyncReception.Handled;
            default:
                return SyncReception.ForCatchUp;
        }
    }

    public override void BondDown(BondView bond) => _legacy.Forget(bond.Peer);

    public override void Advance(TimeSpan now) => _legacy.Advance(now);

    private void Serve(BondView sender, LogRange requested)
    {
        var served = Served;
        var index = Math.Max(requested.Start.Value, served.Start.Value + 1);
        var end = Math.Min(requested.End.Value, served.End.Value);
        var entries = _responseEntries;
        var start = index;
        long bytes = 0;
        while (index <= end && entries.Count < _host.Settings.ReplayBatchSize
            && _host.Log.TryGet(new LogIndex(index), out var entry)
            && (entries.Count == 0 || bytes + entry.Bytes.Length <= _host.Settings.ReplayResponseBytes))
        {
            entries.Add(entry);
            bytes += entry.Bytes.Length;
            index++;
        }

        var range = entries.Count == 0 ? default : LogRange.Of(start, index - 1);
        _host.Send(sender.Peer, ReplayMessage.FetchResponseFrame(range, entries, _host.LineageToSend));
        entries.Clear();
    }
}
