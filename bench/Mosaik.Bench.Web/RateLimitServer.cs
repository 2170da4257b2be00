using System.Threading.RateLimiting;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Mosaik.AspNetCore;
using Mosaik.Bench.Contracts;
using Mosaik.Groups;
using StackExchange.Redis;

namespace Mosaik.Bench.Web;

/// <summary>
/// A server for benchmark W2 (rate limiting). Callers acquire tokens from 1,000 buckets that all servers share. The buckets never run out,
/// so every decision involves the Raft group or Redis; a local rejection would cost nothing.
/// </summary>
internal sealed class RateLimitServer : INodeRole
{
    private const int Keys = 1000;
    private const int Tokens = 1_000_000;

    // The same algorithm as Mosaik's: a bucket is stored as the time at which it is full again, by the deciding server's clock.
    private const string Script = """
        local time = redis.call('TIME')
        local now = time[1] * 1000000 + time[2]
        local full = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now) + ARGV[1]
        local wait = full - now - ARGV[2]
        if wait > 0 then return wait end
        redis.call('SET', KEYS[1], string.format('%d', full), 'PX', math.ceil((full - now) / 1000))
        return 0
        """;

    private readonly RateWindow _decisions = new();
    private readonly FallbackDetector _fallbackDetector = new();
    private IAsyncDisposable? _server;
    private Task[] _callers = [];
    private volatile bool _isStopped;

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        var acquire = WebNode.GetRedisAddress(start) is { } redis ? await ConnectAsync(redis) : await JoinAsync(start);
        _callers = [.. Enumerable.Range(0, start.Concurrency).Select(caller => Task.Run(async () =>
        {
            for (var key = caller; !_isStopped; key = (key + 37) % Keys)
                _decisions.Add(await acquire(key) ? 1 : throw new InvalidOperationException("a bucket has run out"));
        }))];
        return new NodeReady(start.Address, "");
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        var measured = await _decisions.MeasureAsync(measure);
        if (Array.Find(_callers, static caller => caller.IsCompleted) is { } failed)
            await failed;
        return _fallbackDetector.HasFallenBack ? throw new InvalidOperationException("a server fell back to local rate limiting") : measured;
    }

    public async ValueTask DisposeAsync()
    {
        _isStopped = true;
        await Task.WhenAll(_callers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (_server?.DisposeAsync() ?? default);
        _fallbackDetector.Dispose();
    }

    private async Task<Func<int, ValueTask<bool>>> ConnectAsync(string address)
    {
        var connection = await ConnectionMultiplexer.ConnectAsync(address);
        _server = connection;
        var redis = connection.GetDatabase();
        RedisKey[][] keys = [.. Enumerable.Range(0, Keys).Select(static key => new RedisKey[] { $"limit:user {key}" })];
        RedisValue[] rule = [100_000, 100_000L * Tokens];
        return async key => (long)await redis.ScriptEvaluateAsync(Script, keys[key], rule) == 0;
    }

    private async Task<Func<int, ValueTask<bool>>> JoinAsync(NodeStart start)
    {
        var builder = WebNode.Builder(start);
        WebNode.AddNode(builder.Services.AddSingleton<ILoggerProvider>(_fallbackDetector), start)
            .AddRateLimits(TimeSpan.FromSeconds(3), static group => group with { Safety = Safety.Majority(3) }); // so that no server bootstraps alone
        var app = builder.Build();
        _server = app;
        await app.StartAsync();
        var health = app.Services.GetRequiredService<HealthCheckService>();
        while ((await health.CheckHealthAsync()).Status != HealthStatus.Healthy)
            await Task.Delay(50);
        var rule = new TokenBucketRateLimiterOptions { TokenLimit = Tokens, TokensPerPeriod = 10, ReplenishmentPeriod = TimeSpan.FromSeconds(1) };
        var limits = app.Services.GetRequiredService<MosaikRateLimits>();
        RateLimiter[] limiters = [.. Enumerable.Range(0, Keys).Select(key => limits.CreateTokenBucketLimiter($"user {key}", rule))];
        return async key => (await limiters[key].AcquireAsync()).IsAcquired;
    }

    /// <summary>Detects the fallback to local rate limiting, which is faster and would invalidate the measurement.</summary>
    private sealed class FallbackDetector : ILoggerProvider, ILogger
    {
        private const int LocalFallbackEventId = 7551;

        public bool HasFallenBack { get; private set; }

        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            HasFallenBack |= eventId.Id == LocalFallbackEventId;

        public void Dispose()
        {
        }
    }
}
