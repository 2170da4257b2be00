using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Streams;

namespace Mosaik.Hosting.Tests;

/// <summary>Hosts with different defaults that read each other's collections and streams.</summary>
public sealed class ReaderTests : ClusterHosts
{
    [Fact]
    public async Task A_host_with_other_defaults_reads_a_cluster_and_sends_it_messages()
    {
        string[] common = ["Key=a key that only tests have", "Listen=127.0.0.1:0"];
        using var service = await StartAsync(
            "Production",
            static builder => AddShop(builder).AddMap<string, int>("stock").AddSet<int>("set").AddVec<int>("vec").AddRegister<int>("register")
                .AddOnce<int>("once").AddPriorityQueue<int, int, int>("queue").AddConsumer<string>(),
            [.. common, "Replicas=1", "Allow=NoPersistence"]);
        await Get<Map<string, int>>(service).SetAsync("apples", 3);
        using var report = await StartAsync(
            "Production",
            static builder => builder.Services.AddProtocolNode("shop", Hosts.FastShutdown).AddMapReader<string, int>("stock").AddSetReader<int>("set")
                .AddVecReader<int>("vec").AddRegisterReader<int>("register").AddOnceReader<int>("once")
                .AddPriorityQueueReader<int, int, int>("queue").AddProducer<string>(),
            [.. common, $"Peers={Hosts.AddressOf(service)}"]);

        await BusyMachine.UntilAsync(() => GetIds(report).SequenceEqual(GetIds(service)) && Get<Network>(report).CheckReadiness().IsReady);
        await Get<Producer<string>>(report).WriteAsync("sold");

        Assert.Equal(3, (await Get<MapReader<string, int>>(report).GetAsync("apples")).Value);
        Assert.Equal("sold", await Get<Consumer<string>>(service).ReadAsync());

        static IEnumerable<string> GetIds(IHost host) => Get<Network>(host).Groups.Drivers
            .Where(static group => group.Context.Name is "stock" or "set" or "vec" or "register" or "once" or "queue")
            .Select(static group => $"{group.GroupId}").Order(StringComparer.Ordinal);
    }
}
