using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Internal;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary>
/// The contract of <see cref="IDistributedCache"/>, with .NET's in-memory implementation as the model. Expiration tests use one server with
/// a fake clock. The other tests call three servers in turn.
/// </summary>
public sealed class DistributedCacheConformanceTests(DistributedCacheConformanceTests.Servers servers) : IClassFixture<DistributedCacheConformanceTests.Servers>
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1), Instant = TimeSpan.FromMilliseconds(1);

    private readonly string _key = Guid.NewGuid().ToString();

    public static TheoryData<string> RealClockCaches => ["model", "model, blocking", "three", "three, blocking", "three, buffers", "three, blocking buffers"];

    public static TheoryData<string> FakeClockCaches => ["model", "one", "one, blocking", "one, buffers"];

    [Theory, MemberData(nameof(RealClockCaches))]
    public async Task A_value_is_read_replaced_and_removed(string subject)
    {
        var cache = servers.Open(subject);
        Assert.Null(await cache.GetAsync(_key));
        await cache.RefreshAsync(_key);
        await cache.RemoveAsync(_key);
        foreach (var value in new byte[][] { [1], [], [2, 3], [.. Enumerable.Range(0, 100_000).Select(static i => (byte)i)] })
        {
            await cache.SetAsync(_key, value);
            Assert.Equal(value, await cache.GetAsync(_key));
        }

        await cache.RemoveAsync(_key);
        Assert.Null(await cache.GetAsync(_key));
    }

    [Theory, MemberData(nameof(RealClockCaches))]
    public async Task Keys_are_compared_ordinally(string subject)
    {
        var cache = servers.Open(subject);
        string[] keys = [_key + "a", _key + "A", _key + "a ", _key + "ä\0🙂", _key + new string('x', 2000), ""];
        for (var i = 0; i < keys.Length; i++)
            await cache.SetAsync(keys[i], [(byte)i]);
        for (var i = 0; i < keys.Length; i++)
            Assert.Equal(new[] { (byte)i }, await cache.GetAsync(keys[i]));
    }

    [Theory, InlineData("model"), InlineData("model, blocking"), InlineData("three"), InlineData("three, blocking")]
    public async Task Nulls_and_lifetimes_of_zero_are_refused(string subject)
    {
        var cache = servers.Open(subject);
        string key = null!; // deliberately invalid
        await Assert.ThrowsAsync<ArgumentNullException>(nameof(key), () => cache.GetAsync(key));
        await Assert.ThrowsAsync<ArgumentNullException>(nameof(key), () => cache.SetAsync(key, []));
        await Assert.ThrowsAsync<ArgumentNullException>(nameof(key), () => cache.RefreshAsync(key));
        await Assert.ThrowsAsync<ArgumentNullException>(nameof(key), () => cache.RemoveAsync(key));
        await Assert.ThrowsAsync<ArgumentNullException>("value", () => cache.SetAsync(_key, null!)); // deliberately invalid
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => cache.SetAsync(_key, [], new() { SlidingExpiration = TimeSpan.Zero }));
    }

    [Theory, MemberData(nameof(FakeClockCaches))]
    public async Task An_entry_expires_at_the_earlier_of_its_two_absolute_expirations(string subject)
    {
        var (cache, soon) = (servers.Open(subject), TimeSpan.FromMilliseconds(250));
        Func<DateTimeOffset, DistributedCacheEntryOptions>[] ways =
        [
            _ => new() { AbsoluteExpirationRelativeToNow = soon },
            now => new() { AbsoluteExpiration = (now + soon).ToOffset(TimeSpan.FromHours(5)) },
            now => new() { AbsoluteExpiration = now + soon, AbsoluteExpirationRelativeToNow = Second },
            now => new() { AbsoluteExpiration = now + Second, AbsoluteExpirationRelativeToNow = soon },
        ];
        foreach (var options in ways)
        {
            await cache.SetAsync(_key, [1], options(servers.Clock.GetUtcNow()));
            Assert.NotNull(await AfterAsync(soon - Instant, cache));
            Assert.Null(await AfterAsync(Instant, cache));
        }
    }

    [Theory, MemberData(nameof(FakeClockCaches))]
    public async Task A_write_replaces_the_expiration_even_with_a_time_in_the_past(string subject)
    {
        var cache = servers.Open(subject);
        await cache.SetAsync(_key, [1], new() { SlidingExpiration = Second, AbsoluteExpirationRelativeToNow = Second });
        await cache.SetAsync(_key, [2]);
        Assert.Equal([2], await AfterAsync(5 * Second, cache));
        await cache.SetAsync(_key, [3], new() { AbsoluteExpiration = DateTimeOffset.MaxValue });
        Assert.Equal([3], await cache.GetAsync(_key));
        await cache.SetAsync(_key, [4], new() { AbsoluteExpiration = servers.Clock.GetUtcNow() - Second });
        Assert.Null(await cache.GetAsync(_key));
    }

    [Theory, MemberData(nameof(FakeClockCaches))]
    public async Task Reading_and_refreshing_keep_a_sliding_entry_but_do_not_revive_it(string subject)
    {
        var cache = servers.Open(subject);
        await cache.SetAsync(_key, [1], new() { SlidingExpiration = Second });
        for (var i = 0; i < 3; i++)
        {
            Assert.NotNull(await AfterAsync(Second - Instant, cache));
            servers.Clock.Advance(Second - Instant);
            await cache.RefreshAsync(_key);
        }

        servers.Clock.Advance(Second);
        await cache.RefreshAsync(_key);
        Assert.Null(await cache.GetAsync(_key));
    }

    [Theory, MemberData(nameof(FakeClockCaches))]
    public async Task Sliding_expiration_does_not_extend_the_absolute_expiration(string subject)
    {
        var cache = servers.Open(subject);
        await cache.SetAsync(_key, [1], new() { SlidingExpiration = Second, AbsoluteExpirationRelativeToNow = 3 * Second });
        for (var i = 0; i < 5; i++)
            Assert.NotNull(await AfterAsync(Second / 2, cache));
        Assert.Null(await AfterAsync(Second / 2, cache));
    }

    private Task<byte[]?> AfterAsync(TimeSpan time, Client cache)
    {
        servers.Clock.Advance(time);
        return cache.GetAsync(_key);
    }

    /// <summary>The caches under test: the model, one server, and three servers.</summary>
    public sealed class Servers : IAsyncLifetime, ISystemClock
    {
        private readonly Farm _three = new(static b => b.Services.AddMosaikCache(static o => o with { ResponseTimeout = BusyMachine.Timeout }));
        private readonly Microsoft.Extensions.Hosting.IHost _one;
        private readonly MemoryDistributedCache _model;

        public Servers()
        {
            _model = new MemoryDistributedCache(Options.Create(new MemoryDistributedCacheOptions { Clock = this }));
            _one = Hosts.Build(s => s.AddSingleton<TimeProvider>(Clock).AddMosaikCache().AddMosaik("one", o => o with { TimeProvider = Clock }));
        }

        public FakeTimeProvider Clock { get; } = new(DateTimeOffset.UtcNow);

        public DateTimeOffset UtcNow => Clock.GetUtcNow();

        public async ValueTask InitializeAsync()
        {
            await _one.StartAsync();
            await _three.StartAsync();
            await SessionTests.WaitForCacheMembersAsync(_three);
        }

        public async ValueTask DisposeAsync()
        {
            _one.Services.GetRequiredService<Network>().Abort();
            await Hosts.StopAsync(_one);
            await _three.DisposeAsync();
        }

        internal Client Open(string subject) => new(
            subject.Split(',')[0] switch { "model" => [_model], "one" => [_one.Services.GetRequiredService<IDistributedCache>()], _ => _three.All<IDistributedCache>() },
            subject.Contains("blocking", StringComparison.Ordinal),
            subject.Contains("buffers", StringComparison.Ordinal));
    }

    /// <summary>Calls caches in turn, by one of the four families of methods.</summary>
    internal sealed class Client(IDistributedCache[] caches, bool blocks, bool usesBuffers)
    {
        private int _calls;

        private IDistributedCache Next => caches[_calls++ % caches.Length];

        public async Task<byte[]?> GetAsync(string key)
        {
            if (!usesBuffers)
                return blocks ? Next.Get(key) : await Next.GetAsync(key);
            var (cache, buffer) = ((IBufferDistributedCache)Next, new ArrayBufferWriter<byte>());
            return (blocks ? cache.TryGet(key, buffer) : await cache.TryGetAsync(key, buffer)) ? buffer.WrittenSpan.ToArray() : null;
        }

        public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions? options = null)
        {
            options ??= new DistributedCacheEntryOptions();
            return usesBuffers
                ? Call<IBufferDistributedCache>(c => c.Set(key, new ReadOnlySequence<byte>(value), options), c => c.SetAsync(key, new ReadOnlySequence<byte>(value), options).AsTask())
                : Call<IDistributedCache>(c => c.Set(key, value, options), c => c.SetAsync(key, value, options));
        }

        public Task RefreshAsync(string key) => Call<IDistributedCache>(c => c.Refresh(key), c => c.RefreshAsync(key));

        public Task RemoveAsync(string key) => Call<IDistributedCache>(c => c.Remove(key), c => c.RemoveAsync(key));

        private Task Call<T>(Action<T> blocking, Func<T, Task> waiting)
        {
            if (!blocks)
                return waiting((T)Next);
            blocking((T)Next);
            return Task.CompletedTask;
        }
    }
}
