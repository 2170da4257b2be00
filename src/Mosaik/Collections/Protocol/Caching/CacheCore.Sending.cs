namespace Mosaik.Collections.Protocol.Caching;

/// <content>What this node says. Nothing is encoded in advance: a message is made from the table at the moment when it can be sent.</content>
internal sealed partial class CacheCore
{
    /// <summary>Of writes that are repeated only the last ones bring their values; the others say which keys have changed.</summary>
    private const int RepeatedWithValues = 1024;

    private readonly Queue<(ulong From, CacheQuestion Question)> _questions = [];
    private readonly Queue<CacheRenewal> _renewals = [];
    private int _questionBytes;
    private bool _isDue = true;
    private bool _asksForReceipts;
    private long _sentAt;
    private int _messages;

    /// <summary>Whether <see cref="TakeMessage"/> has one.</summary>
    public bool HasMessage =>
        _isDue || _log.HasUnsent || _lookups.HasDue || _questions.Count > 0 || _renewals.Count > 0 || _refill.Request is not null || _copies.HasDue;

    /// <summary>Whether there are writes that the others have not been told of.</summary>
    public bool HasUnsentWrites => _log.Furthest < _log.Written.Number;

    /// <summary>A sliding entry was read, and <see cref="CacheEntry.Use"/> says that the others are to be told.</summary>
    public void OnUsed(CacheEntry entry, TimeSpan now)
    {
        if (entry.ToldUsedAt >= now || _renewals.Count >= CacheSettings.MaxPending)
            return;
        entry.ToldUsedAt = now;
        _renewals.Enqueue(new CacheRenewal(entry.Key, entry.Version));
    }

    /// <summary>The next message for all others; null = there is nothing to say.</summary>
    public CacheMessage? TakeMessage(TimeSpan now)
    {
        if (!HasMessage)
            return null;
        var message = new CacheMessage { From = _id, Clock = _clock.Read(now), Values = Table.Values, Lost = _log.Lost, Before = _log.Sent };
        _writers.Tell(message.Writers, message.Clock);
        AddWrites(message, now);
        for (var bytes = 0; bytes < _settings.MessageBytes && _renewals.TryDequeue(out var renewal); bytes += renewal.Key.Length + CacheRecord.Overhead)
            message.Renewals.Add(renewal);
        _lookups.TakeDue(message.Questions);
        AddAnswers(message, now);
        AddRequests(message);
        message.Page = _copies.TakeDue(now);

        // Not with every message: two nodes that wait for a third one would answer each other without end.
        message.WantsReceipt = _asksForReceipts || (_receipts.AreAwaited && message.After != message.Before);
        (_isDue, _asksForReceipts, _sentAt) = (false, false, _beat);
        return message;
    }

    /// <summary>For each write what its key has now, which may be a later one.</summary>
    private void AddWrites(CacheMessage message, TimeSpan now)
    {
        _messages = _messages == int.MaxValue ? 1 : _messages + 1;
        for (var bytes = 0; bytes < _settings.MessageBytes && _log.HasUnsent; bytes += CacheRecord.Overhead)
        {
            var (key, stamp, number) = _log.Take();
            var entry = Table.Find(key);
            if (entry?.SentIn == _messages)
                continue;
            var record = new CacheRecord(key, new CacheVersion(stamp, _id, number));
            if (entry is not null && !record.Version.IsAfter(entry.Version))
            {
                var hasValue = number > _log.Furthest - RepeatedWithValues && Table.IsSound(entry, now);
                record = hasValue ? CacheRecord.Of(entry, now) : new CacheRecord(key, entry.Version);
                entry.SentIn = hasValue ? _messages : 0;
            }

            message.Writes.Add(record);
            bytes += record.Bytes;
        }

        message.After = _log.Sent;
    }

    private void AddAnswers(CacheMessage message, TimeSpan now)
    {
        for (var bytes = 0; bytes < _settings.MessageBytes && _questions.TryDequeue(out var asked); bytes += CacheRecord.Overhead)
        {
            var (from, (id, key, claim)) = asked;
            CacheRecord? record = Table.Find(key) is { } entry && Table.IsSound(entry, now) ? CacheRecord.Of(entry, now) : null;
            message.Answers.Add(new CacheAnswer(from, id, _lookups.ComesFirst(key, claim, from), record));
            bytes += record?.Bytes ?? 0;
            _questionBytes -= key.Length;
        }
    }

    private void AddRequests(CacheMessage message)
    {
        foreach (var writer in _writers.All)
        {
            if (writer.OwesWrites)
                message.Requests.Add(new CacheRequest(writer.Id, IsForPage: false, writer.Known.Number));
            writer.OwesWrites = false;
        }

        if (_refill.Request is { } request)
            message.Requests.Add(request);
        _refill.Request = null;
    }
}
