using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Quic;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>The template's Compose file and the systemd unit of docs/operations/containers.md: three hosts with their variables, on a network in memory.</summary>
public sealed partial class RecipeTests : IDisposable
{
    private readonly DirectoryInfo _volumes = Directory.CreateTempSubdirectory();
    private readonly InMemoryTransportNetwork _links = new(TimeProvider.System, RandomSource.Cryptographic);

    public void Dispose()
    {
        _links.Dispose();
        _volumes.Delete(recursive: true);
    }

    [Theory, Slow]
    [InlineData("Compose"), InlineData("systemd")]
    public async Task Replicas_find_each_other_and_keep_their_data_when_all_stop_and_get_another_key(string recipe)
    {
        var text = recipe == "Compose"
            ? File.ReadAllText(Repository.PathOf("src", "Mosaik.Templates", "templates", "mosaik-service", "compose.yaml"))
            : File.ReadAllText(Repository.PathOf("docs", "operations", "containers.md")).Split($"## {recipe}")[1].Split("```")[1];
        Assert.Contains("Mosaik__Key", text, StringComparison.Ordinal);
        string[] settings = [.. Variable().Matches(text).Select(static match => $"{match.Groups["name"]}={match.Groups["value"]}")];

        await RunAsync(text, [.. settings, "Key=the first key of the shop"], async stock => await stock.SetAsync("apples", 3));
        await RunAsync(text, [.. settings, "Key=the second key of the shop"], static async stock =>
        {
            await stock.SetAsync("pears", 1);
            Assert.Equal(3, stock["apples"]);
        });
    }

    [GeneratedRegex("""Mosaik__(?!Key)(?<name>\w+)(: |=)"?(?<value>[^\s"#]+)""")]
    private static partial Regex Variable();

    private static IPAddress AddressOf(int replica) => new([10, 1, 0, (byte)replica]);

    /// <summary>A fake DNS. Each host has its own name. The name for all replicas resolves only if the recipe defines it.</summary>
    private static Task<IPAddress[]> LookUp(string recipe, string name) => Task.FromResult<IPAddress[]>(
        name is ['s', 'h', 'o', 'p', '-', >= '1' and <= '3' and var digit] ? [AddressOf(digit - '0')]
        : recipe.Contains($"aliases: [ {name} ]", StringComparison.Ordinal)
            ? [.. Enumerable.Range(1, 3).Select(AddressOf)]
            : []);

    private async Task RunAsync(string recipe, string[] settings, Func<Map<string, int>, Task> use)
    {
        IHost[] hosts = [.. Enumerable.Range(1, 3).Select(replica => Hosts.Build(
            services => services.AddMosaik("shop", options => Hosts.FastShutdown(options) with
            {
                BindAddresses = [new(AddressOf(replica), options.BindAddresses.Single().Port)],
                DataDirectory = Path.Join(_volumes.FullName, $"{replica}", options.DataDirectory?.Replace(':', '_')),
                TransportFactory = _links.CreateTransport,
                HostLookup = (name, _) => LookUp(recipe, name),
            }).AddGroup("jobs", static options =>
            {
                Assert.Equal(Safety.Majority(3), options.Safety);
                return options;
            }).AddMap<string, int>("stock"),
            settings))];
        try
        {
            await Task.WhenAll(hosts.Select(static host => host.StartAsync()));
            await hosts[0].Services.GetRequiredService<Group<Unit, Unit, Unit>>().When.Online().WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout);
            var stock = hosts[0].Services.GetRequiredService<Map<string, int>>();
            await stock.When.Online().WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout);
            await use(stock);
        }
        finally
        {
            await Task.WhenAll(hosts.Select(Hosts.StopAsync));
        }
    }
}
