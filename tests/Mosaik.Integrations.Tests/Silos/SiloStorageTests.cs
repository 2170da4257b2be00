using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Tests;
using Mosaik.Networking;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Mosaik.Integrations.Tests.Silos;

/// <summary>The providers for grain state and reminders, on one node whose silo is not started.</summary>
public sealed class SiloStorageTests : IAsyncDisposable
{
    private readonly IHost _host = Hosts.Build(
        static services => services.AddOrleans(static silo => silo.UseMosaikClustering()
            .AddMosaikGrainStorage("stored")
            .AddMosaikGrainStorageAsDefault(static options => (options.IsStored, options.Timeout) = (false, BusyMachine.Timeout))
            .UseMosaikReminders(static options => (options.IsStored, options.Timeout) = (false, BusyMachine.Timeout))).AddMosaik("shop", Hosts.FastShutdown),
        "Replicas=1");

    public ValueTask DisposeAsync() => ((IAsyncDisposable)_host).DisposeAsync();

    [Fact, Slow]
    public async Task A_stale_activation_can_neither_write_nor_clear()
    {
        var (storage, grain) = (_host.Services.GetRequiredService<IGrainStorage>(), GrainId.Create("cart", "änn"));
        GrainState<List<int>> first = new([1]), second = new([2]);
        await storage.WriteStateAsync("items", grain, first);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("items", grain, second));
        await storage.ReadStateAsync("items", grain, second);
        Assert.Equal([1], second.State);
        await storage.WriteStateAsync("items", grain, second);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.ClearStateAsync("items", grain, first));
        await storage.ClearStateAsync("items", grain, second);
        await storage.ReadStateAsync("items", grain, first);
        Assert.Equal((false, 0), (first.RecordExists, first.State?.Count));

        var error = await Assert.ThrowsAsync<OrleansException>(() => storage.WriteStateAsync("large", grain, new GrainState<string>(new('x', 3 << 20))));
        Assert.Contains("2,097,152 bytes", error.Message);

        // The serializer reverses a stack, which shows only in a later write.
        var stack = new Stack<int>([1]);
        var history = new GrainState<Stack<int>>(stack);
        await storage.WriteStateAsync("history", grain, history);
        stack.Push(2);
        await Assert.ThrowsAsync<InvalidDataException>(() => storage.WriteStateAsync("history", grain, history));
    }

    [Fact]
    public async Task Reminders_are_found_on_the_ring_even_if_their_grain_key_is_not_text()
    {
        var (table, grain) = (_host.Services.GetRequiredService<IReminderTable>(), GrainId.Create(GrainType.Create("a/b"), new IdSpan([0xff, 0])));
        var (eTag, hash) = (await table.UpsertRow(new ReminderEntry { GrainId = grain, ReminderName = "r", Period = TimeSpan.FromHours(1) }), grain.GetUniformHashCode());
        foreach (var (begin, end, count) in new[] { (hash - 1, hash, 1), (hash, uint.MaxValue, 0), (uint.MaxValue, hash, 1), (hash - 1, 0u, 1), (hash, hash - 1, 0), (hash, hash, 1) })
            Assert.Equal(count, (await table.ReadRows(begin, end)).Reminders.Count);
        Assert.Equal(grain, Assert.Single((await table.ReadRows(grain)).Reminders).GrainId);
        Assert.Equal((false, true), (await table.RemoveRow(grain, "r", "another"), await table.RemoveRow(grain, "r", eTag ?? "")));
    }

    [Fact]
    public void Grain_storage_without_a_data_directory_is_refused() => Assert.Contains(
        "Mosaik:DataDirectory", Assert.Throws<MosaikConfigurationException>(() => _host.Services.GetRequiredKeyedService<IGrainStorage>("stored")).Message);
}
