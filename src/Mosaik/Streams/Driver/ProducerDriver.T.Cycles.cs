using Mosaik.Networking.Frames;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// Applies <see cref="WriteCycleCore"/> to the writes of handlers and reading loops. Nothing here runs until a write finds a full buffer. A write
/// on a cycle overtakes the other waiting writes, but not the earlier ones of its own reader.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    private readonly OrderedDictionary<WaitingReader, ReaderWrites> _readerWrites = []; // the readers with writes in the send queue
    private WriteCycleCore? _cycles; // created by the first report

    public override List<WaitPath> RecheckWaitingWrites(WaitingReader reader)
    {
        ProcessSendQueue();
        lock (_lock)
        {
            if (_readerWrites.ContainsKey(reader))
                reader.OnWriteBlocked(this);
            return _cycles?.GetPaths(FindFullReceivers(), _context.Now) ?? [];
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

    /// <summary>Returns whether the caller's write, which was not admitted, may use the reserve. The caller must hold the lock.</summary>
    private bool MayUseReserve(out WaitingReader[] readers)
    {
        readers = _options.Framing is null ? ReadingScope.FindReaders(_context) : [];
        var mayUse = false;
        foreach (var reader in readers)
        {
            reader.OnWriteBlocked(this);
            mayUse = mayUse || (!_readerWrites.ContainsKey(reader) && Decide(reader, out _) == CycleVerdict.UseReserve);
        }

        return mayUse;
    }

    /// <summary>Returns a waiting write that may use the reserve, or must fail with <paramref name="cycle"/>. The caller must hold the lock.</summary>
    private PendingSend<T>? FindWriteOnCycle(out string? cycle)
    {
        foreach (var (reader, writes) in _readerWrites)
        {
            var verdict = Decide(reader, out cycle);
            if (verdict != CycleVerdict.Exhausted || writes.Stuck?.Progress != reader.Progress)
                writes.Stuck = verdict == CycleVerdict.Exhausted ? (_context.Now, reader.Progress) : null;
            if (verdict == CycleVerdict.UseReserve || (writes.Stuck is { } stuck && _cycles?.TryFail(stuck.Since, _context.Now) == true))
                return _sendQueue.First(send => send.Readers.Contains(reader));
        }

        cycle = null;
        return null;
    }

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

    private void CountReaderWrites(WaitingReader[] readers, int delta)
    {
        foreach (var reader in readers)
        {
            if (!_readerWrites.TryGetValue(reader, out var writes))
                _readerWrites[reader] = writes = new ReaderWrites();
            writes.Count += delta;
            if (writes.Count == 0)
                _readerWrites.Remove(reader);
        }
    }

    private void FailOnCycle(PendingSend<T> pending, string cycle)
    {
        if (_logLimiter.ShouldLog(nameof(FailOnCycle), out _))
            StreamsLog.CycleExhausted(_context.Logger, Name, cycle);
        pending.Completion.TrySetException(new StreamCycleException(StreamId, cycle));
    }

    private sealed class ReaderWrites
    {
        public int Count { get; set; }

        /// <summary>Since when the reserve has been exhausted, and the reader has had this progress.</summary>
        public (TimeSpan Since, long Progress)? Stuck { get; set; }
    }
}
