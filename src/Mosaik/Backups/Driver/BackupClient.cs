using System.Buffers;
using Mosaik.Backups.Protocol;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Adds timeouts, retries, checksums and encryption to a store. Every failure of the store becomes a <see cref="BackupException"/>.
/// Thread-safe.
/// </summary>
internal sealed record BackupClient(BackupStore Store, ObjectCodec Codec, TimeProvider Time, TaskScheduler Scheduler, RandomSource Random) : IDisposable
{
    private const int MinAttemptsBeforeFailing = 3, MinBytesPerSecond = 128 * 1024;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(15), ReadTimeout = TimeSpan.FromMinutes(2), ListingTimeout = TimeSpan.FromHours(1);
    private static readonly TimeSpan FirstRetryDelay = TimeSpan.FromMilliseconds(50), MaxRetryDelay = TimeSpan.FromSeconds(2);

    /// <summary>Decides whether to retry a request after its third or a later failure. If null, the third failure is thrown.</summary>
    public Func<BackupException, bool>? ShouldRetry { get; init; }

    /// <summary>If set, the first attempt of a request gets this time, the second twice as much, and later ones the normal time.</summary>
    public TimeSpan? FirstTimeout { get; init; }

    /// <summary>A client for the same store, for metadata objects that are stored without encryption.</summary>
    public BackupClient UnencryptedClient => this with { Codec = ObjectCodec.Plaintext };

    /// <summary>Opens a store for a tool that runs no node.</summary>
    /// <inheritdoc cref="BackupStores.Open" path="/exception"/>
    public static BackupClient Open(BackupLocation location, string? key, string? previousKey) => new(
        BackupStores.Open(location.Url, TaskScheduler.Default), new ObjectCodec(key, previousKey),
        TimeProvider.System, TaskScheduler.Default, RandomSource.Cryptographic);

    public Task WriteAsync(string name, ReadOnlyMemory<byte> body, CancellationToken cancellationToken) =>
        SendAsync(name, body, Store.WriteAsync, cancellationToken);

    /// <summary>
    /// Creates an object unless its name exists. The caller must read the object to learn who has created it, because a retry can find the
    /// result of an earlier attempt.
    /// </summary>
    public Task CreateIfAbsentAsync(string name, ReadOnlyMemory<byte> body, CancellationToken cancellationToken) =>
        SendAsync(name, body, Store.TryCreateAsync, cancellationToken);

    /// <summary>Tests whether the store refuses to create an object that exists. Some S3-compatible servers ignore the condition.</summary>
    public async Task<bool> SupportsConditionalWritesAsync(CancellationToken cancellationToken)
    {
        await CreateProbeAsync().ConfigureAwait(false);
        return !await CreateProbeAsync().ConfigureAwait(false);

        Task<bool> CreateProbeAsync() => RunWithRetriesAsync(
            deadline => Store.TryCreateAsync(BackupNames.ProbeObject, new byte[1], deadline.Token), RequestTimeout, stallTimeout: null, cancellationToken);
    }

    /// <summary>Reads an object. The body is null if the object is missing or damaged.</summary>
    public async Task<(bool Exists, ObjectBody? Body)> ReadAsync(string name, CancellationToken cancellationToken)
    {
        var storedObject = await RunWithRetriesAsync(
            deadline => Store.ReadAsync(name, deadline.Token), ReadTimeout, stallTimeout: null, cancellationToken).ConfigureAwait(false);
        return storedObject is not null ? (true, Codec.Decode(name, storedObject)) : (false, null);
    }

    /// <summary>Tests for an empty object. Unlike <see cref="ReadAsync"/>, the method allows no time for a download.</summary>
    public async Task<bool> ExistsAsync(string name, CancellationToken cancellationToken) =>
        await RunWithRetriesAsync(deadline => Store.ReadAsync(name, deadline.Token), RequestTimeout, stallTimeout: null, cancellationToken).ConfigureAwait(false) is not null;

    public Task<List<string>> ListAsync(string prefix, CancellationToken cancellationToken) => ListAsync(prefix, maxCount: int.MaxValue, cancellationToken);

    public Task<List<string>> ListAsync(string prefix, int maxCount, CancellationToken cancellationToken) =>
        ListAsync(prefix, parse: static item => item.Name, isLast: (_, count) => count == maxCount, cancellationToken);

    /// <summary>
    /// Lists the objects that <paramref name="parse"/> accepts. Stops when <paramref name="isLast"/>, given an item and the count so far,
    /// returns true.
    /// </summary>
    public Task<List<T>> ListAsync<T>(string prefix, Func<StoredObject, T?> parse, Func<T, int, bool> isLast, CancellationToken cancellationToken)
        where T : class => RunWithRetriesAsync(
        async deadline =>
        {
            List<T> items = [];
            deadline.StartStep();
            await foreach (var storedObject in Store.ListAsync(prefix, deadline.Token).ConfigureAwait(false))
            {
                deadline.Token.ThrowIfCancellationRequested();
                deadline.StartStep(); // each listed object restarts the stall timeout
                if (parse(storedObject) is not { } item)
                    continue;
                items.Add(item);
                if (isLast(item, items.Count))
                    break;
            }

            return items;
        },
        ListingTimeout, stallTimeout: RequestTimeout, cancellationToken);

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => RunWithRetriesAsync(
        deadline => ReturnTrueAfterAsync(Store.DeleteAsync(name, deadline.Token)), RequestTimeout, stallTimeout: null, cancellationToken);

    public async Task DelayAsync(TimeSpan delay, CancellationToken cancellationToken) =>
        await new Signal(Scheduler, Time).WaitAsync(delay, cancellationToken).ConfigureAwait(false);

    public void Dispose() => Store.Dispose();

    // Adapts a request without a result to RunWithRetriesAsync. The value is ignored.
    private static async Task<bool> ReturnTrueAfterAsync(Task request)
    {
        await request.ConfigureAwait(false);
        return true;
    }

    private async Task SendAsync(
        string name, ReadOnlyMemory<byte> body, Func<string, ReadOnlyMemory<byte>, CancellationToken, Task> send, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(body.Length + ObjectCodec.MaxOverhead);
        var content = buffer.AsMemory(0, Codec.Encode(name, body.Span, buffer, Random));
        var attemptCount = 0;
        await RunWithRetriesAsync(
            deadline =>
            {
                attemptCount++;
                return ReturnTrueAfterAsync(send(name, content, deadline.Token));
            },
            RequestTimeout + TimeSpan.FromSeconds(content.Length / MinBytesPerSecond), stallTimeout: null, cancellationToken).ConfigureAwait(false);

        // An attempt that has timed out may still be reading the buffer.
        if (attemptCount == 1)
            ArrayPool<byte>.Shared.Return(buffer);
    }

    private async Task<T> RunWithRetriesAsync<T>(Func<Deadline, Task<T>> request, TimeSpan timeout, TimeSpan? stallTimeout, CancellationToken cancellationToken)
    {
        var delay = FirstRetryDelay;
        for (var attempt = 1; ; attempt++)
        {
            var attemptTimeout = attempt < MinAttemptsBeforeFailing && FirstTimeout is { } first ? first * attempt : timeout;
            using (var deadline = new Deadline(Time, attemptTimeout, "A request to the backup store", null, stallTimeout, cancellationToken))
            {
                try
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    return await request(deadline).WaitOrAbandonAsync(deadline.Token).ConfigureAwait(false);
                }
                catch (Exception error)
                {
                    cancellationToken.ThrowIfCancellationRequested();

                    var reason = deadline.IsExpired ? "the backup store does not respond" : $"the backup store fails with {Store.DescribeError(error)}";
                    var failure = error as BackupException ?? new BackupException(BackupProblem.Unreachable, reason, error);
                    if (attempt >= MinAttemptsBeforeFailing && (ShouldRetry is null || !ShouldRetry(failure)))
                        throw failure;
                }
            }

            // Exponential backoff, with a jitter between 50% and 100% of the delay.
            await DelayAsync(delay * (0.5 + (Random.NextDouble() / 2)), cancellationToken).ConfigureAwait(false);
            delay = TimeMath.Min(2 * delay, MaxRetryDelay);
        }
    }
}
