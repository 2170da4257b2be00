using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Mosaik.AspNetCore.Caching;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <summary>.NET's own <see cref="HybridCache"/> on three servers.</summary>
public sealed class HybridCacheTests
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task What_one_server_changes_all_forget_and_nothing_else(bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        var caches = farm.All<HybridCache>();
        foreach (var cache in caches)
        {
            foreach (var key in new[] { "removed", "tagged", "set", "kept" })
            {
                // Which of two servers' writes to the second level comes last is not the subject.
                await ReadAsync(cache, key, "old");
                await BusyMachine.UntilAsync(async () => !hasSecondLevel || await farm.Service<IDistributedCache>(0).GetAsync(key) is not null);
            }
        }

        await caches[0].RemoveAsync("removed");
        await caches[1].RemoveByTagAsync("of tagged");
        await caches[2].SetAsync("set", "given");
        await HearAsync(caches);

        foreach (var cache in caches)
        {
            Assert.Equal("new", await ReadAsync(cache, "removed", "new"));
            Assert.Equal("new", await ReadAsync(cache, "tagged", "new"));
            Assert.Equal(hasSecondLevel || cache == caches[2] ? "given" : "new", await ReadAsync(cache, "set", "new"));
            Assert.Equal("old", await ReadAsync(cache, "kept", "new"));
        }

        await caches[0].RemoveByTagAsync("*");
        await BusyMachine.UntilAsync(async () => await ReadAsync(caches[1], "kept", "new") == "new");
    }

    [Theory, InlineData(false, false), InlineData(true, false), InlineData(false, true)]
    public async Task A_value_that_was_read_before_its_removal_is_not_stored_after_it(bool byTag, bool hasSecondLevel)
    {
        await using var farm = await StartAsync(hasSecondLevel);
        var (caches, began, read) = (farm.All<HybridCache>(), new TaskCompletionSource(), new TaskCompletionSource<string>());
        var slow = caches[0].GetOrCreateAsync(
            "k",
            _ =>
            {
                began.SetResult();
                return new ValueTask<string>(read.Task);
            },
            tags: ["of k"]).AsTask();
        await began.Task;
        await (byTag ? caches[1].RemoveByTagAsync("of k") : caches[1].RemoveAsync("k"));
        await HearAsync(caches);
        var late = ReadAsync(caches[0], "k", "new");
        read.SetResult("old");

        Assert.Equal(("old", "new"), (await slow, await late));
        foreach (var cache in caches)
            Assert.Equal("new", await ReadAsync(cache, "k", "new"));
    }

    [Theory, InlineData(null), InlineData("a key")]
    public async Task A_write_to_the_second_level_that_a_removal_has_overtaken_is_taken_back(string? serviceKey)
    {
        var level = new HeldCache();
        using var host = Hosts.Build(s => s.AddKeyedSingleton<IDistributedCache>(serviceKey, level).AddMosaik("shop", Hosts.Curt)
            .Services.AddHybridCache(options => options.DistributedCacheServiceKey = serviceKey).AddMosaik());
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<HybridCache>();
        await ReadAsync(cache, "k", "old");
        await level.HasBegun.Task.WaitAsync(BusyMachine.Patience);
        await cache.RemoveAsync("k");
        level.GoesOn.SetResult();
        await level.HasWritten.Task.WaitAsync(BusyMachine.Patience);
        await BusyMachine.UntilAsync(() => level.Get("k") is null);
        Assert.Equal("new", await ReadAsync(cache, "k", "new"));
        await Hosts.EndAsync(host);
    }

    [Fact]
    public async Task One_that_has_not_begun_is_left_out_and_no_other()
    {
        var level = new HeldCache();
        level.GoesOn.SetResult();
        GuardedSecondLevel.Expect(new Overtaken("k"));
        await new GuardedSecondLevel(level).SetAsync("k", [1]);
        Assert.False(level.HasBegun.Task.IsCompleted);
        await new GuardedSecondLevel(level).SetAsync("other", [1]);
        Assert.NotNull(level.Get("other"));
    }

    [Fact]
    public async Task A_server_that_has_just_written_a_value_repeats_the_removal_of_another()
    {
        // With a level each, it is as if the removal had reached a common one before the write.
        var stands = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var farm = await new Farm(b =>
            b.Services.AddSingleton<TimeProvider>(stands).AddSingleton<IDistributedCache>(new HeldCache()).AddHybridCache().AddMosaik()).StartAsync();
        var (caches, level) = (farm.All<HybridCache>(), (HeldCache)farm.Service<IDistributedCache>(1));
        Assert.All(farm.All<IDistributedCache>(), static each => ((HeldCache)each).GoesOn.SetResult());
        await ReadAsync(caches[1], "k", "old");
        await level.HasWritten.Task.WaitAsync(BusyMachine.Patience);
        await caches[0].RemoveAsync("k");
        await BusyMachine.UntilAsync(() => level.Get("k") is null);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_late_write_that_servers_have_read_before_it_was_taken_back_is_forgotten(bool isWrittenBeforeHearing)
    {
        var (level, stands) = (new HeldCache(), new FakeTimeProvider(DateTimeOffset.UtcNow));
        await using var farm = await new Farm(b =>
            b.Services.AddSingleton<TimeProvider>(stands).AddSingleton<IDistributedCache>(level).AddHybridCache().AddMosaik()).StartAsync();
        var caches = farm.All<HybridCache>();
        await HearAsync(caches);
        await ReadAsync(caches[1], "k", "old");
        await level.HasBegun.Task.WaitAsync(BusyMachine.Patience);
        farm.Cut(1, isWrittenBeforeHearing);
        await caches[0].RemoveAsync("k");
        await HearAsync(isWrittenBeforeHearing ? [caches[0], caches[2]] : caches);
        var reading = level.BeforeNextRemoval(() => Task.WhenAll(caches.Select(static cache => ReadAsync(cache, "k", "new"))));
        level.GoesOn.SetResult();
        await level.HasWritten.Task.WaitAsync(BusyMachine.Patience);
        farm.Cut(1, false);

        Assert.Equal(["old", "old", "old"], await reading.WaitAsync(BusyMachine.Patience));
        foreach (var cache in caches)
            await BusyMachine.UntilAsync(async () => await ReadAsync(cache, "k", "new") == "new");
    }

    [Fact]
    public async Task What_is_read_from_the_second_level_during_its_removal_is_not_kept()
    {
        var level = new HeldCache();
        level.GoesOn.SetResult();
        using var host = Hosts.Build(s => s.AddSingleton<IDistributedCache>(level).AddMosaik("shop", Hosts.Curt).Services.AddHybridCache().AddMosaik());
        await host.StartAsync();
        var cache = host.Services.GetRequiredService<HybridCache>();
        await cache.SetAsync("k", "old", tags: ["of k"]);
        var reading = level.BeforeNextRemoval(() => ReadAsync(cache, "k", "new"));
        await cache.RemoveAsync("k");
        Assert.Equal(("old", "new"), (await reading, await ReadAsync(cache, "k", "new")));
        await Hosts.EndAsync(host);
    }

    [Fact]
    public async Task A_second_level_that_does_not_answer_does_not_hold_up_the_end_of_a_server()
    {
        await using var farm = await new Farm(static b => b.Services.AddSingleton<IDistributedCache>(new HeldCache()).AddHybridCache().AddMosaik()).StartAsync();
        ((HeldCache)farm.Service<IDistributedCache>(0)).GoesOn.SetResult();
        await farm.All<HybridCache>()[0].RemoveByTagAsync("prices"); // each listens from when it is first needed
        await ((HeldCache)farm.Service<IDistributedCache>(1)).HasBegun.Task.WaitAsync(BusyMachine.Patience);
        await farm.StopAsync(1).WaitAsync(BusyMachine.Patience);
    }

    [Theory, InlineData("", '0'), InlineData("price/apple", '1'), InlineData("price/pear", 'c'), InlineData("größe", 'd')]
    public void A_key_is_in_the_same_part_in_every_process(string key, char part) => Assert.Equal([$"mosaik/part/{part}"], Removals.WithPart(key, null));

    [Fact]
    public void The_tag_of_all_overtakes_every_value_that_was_asked_for_before()
    {
        var book = new RemovalBook();
        book.Note(Removal.Tag, "*");
        Assert.Equal((true, false), (book.IsRemovedSince(0, "k", []), book.IsRemovedSince(book.Now, "k", [])));
    }

    [Fact]
    public async Task A_server_that_leaves_costs_nothing_and_one_that_is_killed_everything_bit_by_bit()
    {
        var clock = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var farm = await new Farm(b => b.Services.AddSingleton<TimeProvider>(clock).AddHybridCache().AddMosaik()).StartAsync();
        var caches = farm.All<HybridCache>();
        await HearAsync(caches);
        Assert.Equal(320, await CountAsync("old"));
        await farm.StopAsync(1);
        await HearAsync([caches[0], caches[2]]);
        Assert.Equal(320, await CountAsync("new"));

        await farm.StopAsync(2, isKilled: true);
        await BusyMachine.UntilAsync(async () => await CountAsync("new") < 320);
        Assert.InRange(await CountAsync("new"), 260, 319);
        await BusyMachine.UntilAsync(async () =>
        {
            clock.Advance(TimeSpan.FromSeconds(0.4));
            return await CountAsync("new") == 0;
        });

        async Task<int> CountAsync(string source) =>
            (await Task.WhenAll(Enumerable.Range(0, 320).Select(i => ReadAsync(caches[0], $"{i}", source)))).Count(static v => v == "old");
    }

    [Fact]
    public async Task A_server_that_was_cut_off_gets_what_it_has_missed()
    {
        await using var farm = await StartAsync(hasSecondLevel: false);
        var caches = farm.All<HybridCache>();
        await ReadAsync(caches[2], "k", "old");
        farm.Cut(2, true);
        await caches[0].RemoveAsync("k");
        await HearAsync(caches[..2]);
        Assert.Equal("old", await ReadAsync(caches[2], "k", "new"));
        farm.Cut(2, false);
        await BusyMachine.UntilAsync(async () => await ReadAsync(caches[2], "k", "new") == "new");
    }

    private static async Task<Farm> StartAsync(bool hasSecondLevel)
    {
        var farm = await new Farm(builder =>
        {
            builder.Services.AddHybridCache().AddMosaik();
            if (hasSecondLevel)
                builder.Services.AddMosaikCache(static o => o with { ResponseTimeout = BusyMachine.Patience });
        }).StartAsync();
        if (hasSecondLevel)
            await SessionTests.MeetAsync(farm);
        await HearAsync(farm.All<HybridCache>());
        return farm;
    }

    private static Task<string> ReadAsync(HybridCache cache, string key, string source) =>
        cache.GetOrCreateAsync(key, _ => ValueTask.FromResult(source), tags: [$"of {key}"]).AsTask();

    /// <summary>Each has heard what the others have said so far: it forgets a mark that they remove now.</summary>
    private static async Task HearAsync(HybridCache[] caches)
    {
        var hereOnly = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableDistributedCache };
        foreach (var speaker in caches)
        {
            var mark = Guid.NewGuid().ToString();
            await Task.WhenAll(caches.Select(cache => MarkAsync(cache, mark, false)));
            await speaker.RemoveAsync(mark);
            await BusyMachine.UntilAsync(async () => (await Task.WhenAll(caches.Select(cache => MarkAsync(cache, mark, true)))).All(static isNew => isNew));
        }

        Task<bool> MarkAsync(HybridCache cache, string mark, bool isNew) => cache.GetOrCreateAsync(mark, _ => ValueTask.FromResult(isNew), hereOnly).AsTask();
    }

    private sealed record Overtaken(string Key) : IWriteBehind
    {
        public bool IsOvertaken => true;

        public void OnWritten() => Assert.Fail("it is written");

        public ValueTask OnTakenBackAsync() => throw new InvalidOperationException("it is taken back");
    }

    /// <summary>A second level whose writes take until the test lets them end.</summary>
    private sealed class HeldCache : IDistributedCache
    {
        private readonly ConcurrentDictionary<string, byte[]> _values = new();
        private Func<Task>? _beforeRemoval;

        public TaskCompletionSource GoesOn { get; } = new();

        public TaskCompletionSource HasBegun { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource HasWritten { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Has the next removal wait for something; yields its result.</summary>
        public Task<T> BeforeNextRemoval<T>(Func<Task<T>> act)
        {
            var result = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
            _beforeRemoval = async () => result.SetResult(await act());
            return result.Task;
        }

        public byte[]? Get(string key) => _values.GetValueOrDefault(key);

        public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => _values[key] = value;

        public void Remove(string key) => _values.TryRemove(key, out _);

        public void Refresh(string key) => throw new NotSupportedException();

        public Task<byte[]?> GetAsync(string key, CancellationToken token) => Task.FromResult(Get(key));

        public async Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token)
        {
            HasBegun.TrySetResult();
            await GoesOn.Task;
            Set(key, value, options);
            HasWritten.TrySetResult();
        }

        public async Task RemoveAsync(string key, CancellationToken token)
        {
            if (Interlocked.Exchange(ref _beforeRemoval, null) is { } act)
                await act();
            Remove(key);
        }

        public Task RefreshAsync(string key, CancellationToken token) => throw new NotSupportedException();
    }
}
