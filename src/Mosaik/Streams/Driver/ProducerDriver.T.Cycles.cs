using System.Runtime.InteropServices;
using Mosaik.Networking.Frames;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// Applies <see cref="WriteCycleCore"/> to the writes of handlers and reading loops, and <see cref="CycleProbeCore"/> to the others. Nothing here runs
/// until a write finds a full buffer. A marked write on a cycle overtakes the other waiting writes, but not the earlier ones of its own reader.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    private readonly OrderedDictionary<WaitingReader, ReaderWrites> _readerWrites = []; // the readers with writes in the send queue
    private readonly OrderedDictionary<WaitingReader, CycleProbeCore> _probes = []; // the readers that each full receiver may wait for
    private WriteCycleCore? _cycles; // created by the first report
    private TimeSpan _nextAlertAt;
    private bool _hasNewWrite; // a send has been queued that no probe has passed on

    public override List<WaitPath> RecheckWaitingWrites(WaitingReader reader, bool isMarked)
    {
        ProcessSendQueue();
        if (_context.Readers.Contains(reader))
            Probe(reader);
        lock (_lock)
        {
            if (_readerWrites.ContainsKey(reader) && FindWrite(reader, static scope => scope.IsActive) is not null)
                reader.OnWriteBlocked(this, isOwn: true);
            return _cycles?.GetPaths(FindFullReceivers(), _context.Now, isMarked) ?? [];
        }
    }

    /// <summary>Handles a frame that starts with <see cref="WaitReport.Kind"/>, from a consumer's backlog or a shared subscription's core.</summary>
    internal void OnWaitReport(object receiver, ReadOnlySpan<byte> frame)
    {
        var paths = WaitReport.Decode(frame);
        lock (_lock)
            (_cycles ??= new(Name, _options.BufferSize, _options.MaxBufferedBytes)).OnReport(receiver, paths, _context.Now);
        ProcessSendQueue();
    }

    /// <summary>Tells the node's readers that a write is blocked, because any of them may wait for it. The caller must hold the lock.</summary>
    private void AlertReaders()
    {
        if (!_isOnline || IsBroadcast || _context.Readers.IsEmpty || _context.Now < _nextAlertAt)
            return;
        _nextAlertAt = _context.Now + WaitReport.Interval;
        foreach (var reader in _context.Readers.Where(static reader => reader.HasBacklog))
            reader.OnWriteBlocked(this, isOwn: false);
    }

    /// <summary>Returns whether the caller's write, which was not admitted, may use the reserve. The caller must hold the lock.</summary>
    private bool MayUseReserve(out ReadingScope[] scopes, bool hasMessage = true)
    {
        scopes = IsBroadcast ? [] : ReadingScope.Find(_context);
        AlertReaders();
        var mayUse = false;
        foreach (var scope in scopes)
        {
            scope.Reader.OnWriteBlocked(this, isOwn: true);
            mayUse = mayUse || (!_readerWrites.ContainsKey(scope.Reader) && Decide(scope.Reader, out _) == CycleVerdict.UseReserve);
        }

        if (mayUse || _probes.Count == 0 || (_hasNewWrite && _sendQueue.Count > 0))
            return mayUse;
        var probe = _probes.FirstOrDefault(pair => !pair.Key.IsBlocked && pair.Value.HasCredit(pair.Key.ReadCount) && MayBeOnCycle(pair.Key)).Value;
        if (hasMessage)
            probe?.OnWritten();
        return probe is not null;
    }

    /// <summary>Lets a write finish that the reader may wait for. All waiting messages are published first, because their writers may rely on the order.</summary>
    private void Probe(WaitingReader reader)
    {
        List<(PublishEffects Effects, T Message)> published = [];
        PendingSend<T>? finished;
        lock (_lock)
        {
            foreach (var other in _probes.Keys.Where(other => !MayBeOnCycle(other)).ToList())
                _probes.Remove(other);
            if (!MayBeOnCycle(reader))
                return;
            if (!_probes.TryGetValue(reader, out var probe))
                _probes[reader] = probe = new CycleProbeCore(_options.BufferSize, reader.HasNeededTrial);
            var write = probe.Advance(_context.Now, reader.ReadCount, reader.IsBlocked, _hasNewWrite);
            if (write == ProbedWrite.None)
                return;
            reader.HasNeededTrial = true;
            foreach (var send in _sendQueue)
            {
                if (send.Frame is not { } frame || !MayBeOnCycle(reader))
                    continue;
                PublishEffects effects = default;
                Publish(send.Message!, frame, ref effects, usesReserve: true); // a send with a frame has a message
                published.Add((effects, send.Message!));
                (send.Frame, send.IsPublished) = (null, true);
                frame.Release();
            }

            probe.OnProbed(published.Count);
            _hasNewWrite = _sendQueue.Any(static send => send.Frame is not null);
            var node = write == ProbedWrite.Newest ? _sendQueue.Last : write == ProbedWrite.Oldest ? _sendQueue.First : null;
            finished = node is { Value.Frame: null } ? Withdraw(node.Value) : null;
        }

        finished?.Completion.TrySetResult();
        foreach (ref var item in CollectionsMarshal.AsSpan(published))
            ApplyEffects(ref item.Effects, item.Message);
    }

    private bool MayBeOnCycle(WaitingReader reader) => _isOnline && _cycles?.MayBeOnCycle(reader.Id, FindFullReceivers(), _context.Now) == true;

    /// <summary>Returns a waiting write that may use the reserve, or must fail with <paramref name="cycle"/>. The caller must hold the lock.</summary>
    private PendingSend<T>? FindWriteOnCycle(out string? cycle)
    {
        foreach (var (reader, writes) in _readerWrites)
        {
            var verdict = Decide(reader, out cycle);
            var stuck = verdict == CycleVerdict.Exhausted ? FindWrite(reader, static scope => scope.MayFail) : null;
            if (stuck != writes.Stuck)
                (writes.Stuck, writes.StuckSince) = (stuck, _context.Now);
            if (verdict == CycleVerdict.UseReserve)
                return FindWrite(reader, static _ => true);
            if (stuck is not null && _cycles?.TryFail(writes.StuckSince, _context.Now) == true)
                return stuck;
        }

        cycle = null;
        return null;
    }

    private PendingSend<T>? FindWrite(WaitingReader reader, Func<ReadingScope, bool> isSelected) =>
        _sendQueue.FirstOrDefault(send => send.Scopes.Any(scope => scope.Reader == reader && isSelected(scope)));

    private CycleVerdict Decide(WaitingReader reader, out string? cycle)
    {
        cycle = null;
        var now = _context.Now;
        return _isOnline && _cycles?.HasReports(now) == true ? _cycles.Decide(reader.Id, FindFullReceivers(), now, out cycle) : CycleVerdict.Wait;
    }

    private List<FullReceiver> FindFullReceivers()
    {
        List<FullReceiver> receivers = [];
        if (!_core.HasCapacity)
            receivers.AddRange(_subscriptions.Select(static s => s.Backlog).Where(_core.BlocksSenders).Select(static b => new FullReceiver(b, b.Count, b.Bytes)));
        foreach (var core in _shared.Select(static subscription => subscription.Core).Where(core => !core.HasCapacity(hasOrdinaryConsumers: _core.ActiveCount > 0)))
            receivers.Add(new(core, core.Count, core.Bytes + ((long)core.Count * SharedFrame.HeaderLength), Math.Max(1, core.Members.Count)));
        return receivers;
    }

    private void CountReaderWrites(ReadingScope[] scopes, int delta)
    {
        foreach (var scope in scopes)
        {
            if (!_readerWrites.TryGetValue(scope.Reader, out var writes))
                _readerWrites[scope.Reader] = writes = new ReaderWrites();
            writes.Count += delta;
            if (writes.Count == 0)
                _readerWrites.Remove(scope.Reader);
        }
    }

    private void FailOnCycle(PendingSend<T> pending, string cycle)
    {
        if (_logLimiter.ShouldLog(nameof(FailOnCycle), out _))
            StreamsLog.CycleExhausted(_context.Logger, Name, cycle);
        pending.Fail(new StreamCycleException(StreamId, cycle));
    }

    private sealed class ReaderWrites
    {
        public int Count { get; set; }

        /// <summary>The write that fails if the reserve stays exhausted.</summary>
        public PendingSend<T>? Stuck { get; set; }

        public TimeSpan StuckSince { get; set; }
    }
}
