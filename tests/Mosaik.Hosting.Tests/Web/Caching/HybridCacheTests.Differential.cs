using System.Globalization;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Internal;
using static Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Mosaik.Hosting.Tests.Web.Caching;

/// <content>The same seeded calls against Microsoft's package and against Mosaik. Each value is the number of the step that produced it.</content>
public sealed partial class HybridCacheTests
{
    private const int MaxPayload = 4096, Keys = 4, Steps = 150;

    private enum Verb
    {
        Get,
        GetConcurrently,
        GetAndThrow,
        GetAndCancel,
        Set,
        Remove,
        RemoveTag,
    }

    [Theory, Slow, InlineData(false), InlineData(true)]
    public async Task One_server_has_the_results_of_Microsofts_implementation(bool hasSecondLevel)
    {
        var clock = new StepClock();
        using var host = await StartOneAsync(configure: builder => SetupOf(clock, hasSecondLevel)(builder.Services));
        await using var reference = ReferenceOf(SetupOf(clock, hasSecondLevel));
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            for (var step = 0; step < Steps; step++)
            {
                var call = Call.Next(random, seed, step) with { Options = OptionsOf(random, expires: true), Size = SizeOf(random) };
                clock.UtcNow += TimeSpan.FromSeconds(7);

                // The intended difference: Microsoft's implementation keeps serving a replaced value where it does not store the new one.
                if (call.Verb == Verb.Set && call.Has(DisableLocalCacheWrite))
                    reference.GetRequiredService<IMemoryCache>().Remove(call.Key);
                if (call.Verb == Verb.Set && call.Size > MaxPayload && !call.Has(DisableDistributedCacheWrite))
                    reference.GetService<IDistributedCache>()?.Remove(call.Key);
                var (theirs, ours) = (await call.RunAsync(reference), await call.RunAsync(host.Services));
                Assert.True(theirs == ours, $"{call} with {call.Options?.Flags}: expected {theirs}, but got {ours}");
            }
        }
    }

    [Theory, Slow, InlineData(false), InlineData(true)]
    public async Task Three_servers_are_never_stale_and_load_more_than_Microsofts_only_after_an_invalidation(bool hasSecondLevel)
    {
        var (clock, staleOfTheirs) = (new StepClock(), 0);
        await using var farm = await StartAsync(SetupOf(clock, hasSecondLevel), hasLongTimeouts: true);
        var setup = SetupOf(clock, hasSecondLevel);
        await using ServiceProvider first = ReferenceOf(setup), second = ReferenceOf(setup), third = ReferenceOf(setup);
        ServiceProvider[] references = [first, second, third];
        for (var seed = 0; seed < 12; seed++)
        {
            var random = new Random(seed);
            var ofKey = Enumerable.Range(0, Keys).Select(_ => (Options: OptionsOf(random, expires: false), Size: SizeOf(random))).ToArray();
            var (invalidatedAt, readAt) = (new int[Keys], new Dictionary<(int, int), int>());
            for (var step = 1; step <= Steps; step++)
            {
                var (call, server) = (Call.Next(random, seed, step), random.Next(3));
                call = call with { Options = ofKey[call.Index].Options, Size = ofKey[call.Index].Size };

                // The rest of a cancelled change of the L2 cache would overlap the next step.
                call = call with { IsCancelled = call.IsCancelled && !(hasSecondLevel && call.Verb >= Verb.Set) };
                clock.UtcNow += TimeSpan.FromMilliseconds(10);
                var (theirs, ours) = (await call.RunAsync(references[server]), await call.RunAsync(farm.Service<IServiceProvider>(server)));
                foreach (var index in Enumerable.Range(0, Keys).Where(call.Invalidates))
                    invalidatedAt[index] = step;

                var (since, context) = (invalidatedAt[call.Index], $"{call} with {call.Options?.Flags} on {server}: {ours}, and Microsoft's {theirs}");
                Assert.False(ours.Value < since, "Stale: " + context);
                Assert.False(ours.Loads == theirs.Loads && ours.Error != theirs.Error, "Another error: " + context);
                var missesAlone = ours.Loads > theirs.Loads || (ours.Value is null && theirs.Value is not null);
                Assert.False(ours.Loads > 1 || (missesAlone && readAt.GetValueOrDefault((server, call.Index)) >= since), "Needless load: " + context);
                if (ours.Value is not null || call.Verb == Verb.Set)
                    readAt[(server, call.Index)] = step;
                staleOfTheirs += theirs.Value < since ? 1 : 0;
            }
        }

        Assert.NotEqual(0, staleOfTheirs);
    }

    /// <summary>Returns a setup action. All servers that it configures share one L2 cache.</summary>
    private static Action<IServiceCollection> SetupOf(StepClock clock, bool hasSecondLevel)
    {
        var level = new HeldCache { Holds = static (_, _) => false };
        return services => (hasSecondLevel ? services.AddSingleton<IDistributedCache>(level) : services).AddSingleton<TimeProvider>(clock)
            .AddMemoryCache(options => options.Clock = clock).Configure<HybridCacheOptions>(static options => options.MaximumPayloadBytes = MaxPayload);
    }

    private static ServiceProvider ReferenceOf(Action<IServiceCollection> setup)
    {
        var services = new ServiceCollection().AddHybridCache().Services;
        setup(services);
        return services.BuildServiceProvider();
    }

    private static int SizeOf(Random random) => random.GetItems([0, 0, 0, MaxPayload / 8, MaxPayload * 2], 1)[0];

    private static HybridCacheEntryOptions? OptionsOf(Random random, bool expires) => random.Next(3) == 0 ? null : new()
    {
        Flags = (HybridCacheEntryFlags)(random.Next(64) & random.Next(64)),
        Expiration = expires && random.Next(2) == 0 ? TimeSpan.FromSeconds(random.Next(1, 200) + 0.5) : null,
        LocalCacheExpiration = expires && random.Next(2) == 0 ? TimeSpan.FromSeconds(random.Next(1, 200) + 0.5) : null,
    };

    private sealed record Call(int Seed, int Step, Verb Verb, int Index, string Tag, bool IsCancelled)
    {
        private static readonly string[][] TagsOfKey = [[], ["a"], ["b"], ["a", "b"]];

        public HybridCacheEntryOptions? Options { get; init; }

        public int Size { get; init; }

        public string Key => $"{Seed}/{Index}";

        public static Call Next(Random random, int seed, int step) => new(
            seed, step, random.Next(2) == 0 ? Verb.Get : (Verb)random.Next(7), random.Next(Keys), random.GetItems(["a", "b", "unused", "*"], 1)[0], random.Next(10) == 0);

        public bool Has(HybridCacheEntryFlags flag) => (Options?.Flags & flag) == flag;

        public bool Invalidates(int index) => Verb == Verb.RemoveTag ? Tag == "*" || TagsOfKey[index].Contains(Tag) : Verb >= Verb.Set && index == Index;

        /// <summary>Half of the keys have a mutable type.</summary>
        public Task<(int? Value, int Loads, string? Error)> RunAsync(IServiceProvider services)
        {
            var (cache, text) = (services.GetRequiredService<HybridCache>(), $"{Step}".PadRight(Size));
            return (Seed + Index) % 2 == 0 ? RunAsync(cache, text, static value => value) : RunAsync<List<string>>(cache, [text], static value => value[0]);
        }

        private async Task<(int?, int, string?)> RunAsync<T>(HybridCache cache, T value, Func<T, string> textOf)
        {
            using var cancel = new CancellationTokenSource();
            var (token, loads, joined) = (IsCancelled ? new CancellationToken(true) : Verb == Verb.GetAndCancel ? cancel.Token : default, 0, Task.CompletedTask);
            try
            {
                if (Verb < Verb.Set)
                {
                    var result = await GetAsync();
                    await joined;
                    return (result is null ? null : int.Parse(textOf(result), CultureInfo.InvariantCulture), loads, null);
                }

                // Microsoft's implementation ignores a set with DisableUnderlyingData.
                var options = new HybridCacheEntryOptions { Flags = Options?.Flags & ~DisableUnderlyingData, Expiration = Options?.Expiration, LocalCacheExpiration = Options?.LocalCacheExpiration };
                await (Verb == Verb.Set ? cache.SetAsync(Key, value, options, TagsOfKey[Index], token)
                    : Verb == Verb.Remove ? cache.RemoveAsync(Key, token) : cache.RemoveByTagAsync(Tag, token));
                return default;
            }
            catch (Exception e) when (e is OperationCanceledException or IOException)
            {
                return (null, loads, e is IOException ? "failed" : "cancelled");
            }

            Task<T> GetAsync() => cache.GetOrCreateAsync(Key, Load, Options, TagsOfKey[Index], token).AsTask();

            ValueTask<T> Load(CancellationToken shared)
            {
                if (++loads == 1 && Verb == Verb.GetConcurrently)
                    joined = GetAsync();
                cancel.Cancel();
                return Verb == Verb.GetAndCancel ? new(new TaskCompletionSource<T>().Task.WaitAsync(shared)) : Verb == Verb.GetAndThrow ? throw new IOException() : new(value);
            }
        }
    }

    private sealed class StepClock : TimeProvider, ISystemClock
    {
        public DateTimeOffset UtcNow { get; set; } = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

        public override DateTimeOffset GetUtcNow() => UtcNow;
    }
}
