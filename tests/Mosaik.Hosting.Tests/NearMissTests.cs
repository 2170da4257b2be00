using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Mosaik.Hosting.Tests;

/// <summary>Settings that a host accepts, and that are probably mistakes.</summary>
public sealed class NearMissTests
{
    [Theory]
    [InlineData("""{ "MOSAIK_KEY": "sesame sesame sesame" }""", "MOSAIK_KEY is not read. The setting is Mosaik:Key, or Mosaik__Key")]
    [InlineData("""{ "Mosaik_Replicas": "3" }""", "Mosaik_Replicas is not read. The setting is Mosaik:Replicas")]
    [InlineData("""{ "Mosaik.DataDirectory": "/sesame" }""", "Mosaik.DataDirectory is not read")]
    [InlineData("""{ "Mosaic": { "Key": "sesame sesame sesame" } }""", "Mosaic is not read. The section is called Mosaik")]
    [InlineData("""{ "Mosiak": { "Replicas": 3 } }""", "Mosiak is not read")]
    [InlineData("""{ "Mosaik": { "Key": null } }""", "Mosaik:Key is null")]
    [InlineData("""{ "Mosaik": { "Replicas": null } }""", "Mosaik:Replicas is null")]
    [InlineData("""{ "Mosaik": { "Key": "${sesame_NETWORK_KEY}" } }""", "Mosaik:Key contains a placeholder")]
    [InlineData("""{ "Mosaik": { "Tags": [ "$(sesame)" ] } }""", "Mosaik:Tags:0 contains a placeholder")]
    [InlineData("""{ "Mosaik": { "Key": "sesame sesame sesame # production" } }""", "Mosaik:Key ends with what looks like a # comment")]
    [InlineData("""{ "Mosaik": { "Key": "sesame\u00a0sesame sesame" } }""", "Mosaik:Key contains a no-break space")]
    [InlineData("""{ "MOSAIK_KEY": "for the tool", "Mosaik": { "Key": "se$ame#sesame(sesame)", "Groups": { }, "Peers": [ ] } }""", null)]
    [InlineData("""{ "Mosaic": { "Tiles": 3 }, "MOSAIK_LOG": "debug", "Music": { "Key": "C" } }""", null)]
    public async Task A_near_miss_is_named_without_its_value_and_the_host_starts(string json, string? warning)
    {
        var warnings = await WarningsAsync(json);

        if (warning is null)
            Assert.Empty(warnings);
        else
            Assert.StartsWith($"The configuration entry {warning}", Assert.Single(warnings), StringComparison.Ordinal);
        Assert.DoesNotContain(warnings, static line => line.Contains("sesame", StringComparison.Ordinal));
    }

    private static async Task<string[]> WarningsAsync(string json)
    {
        using var lines = new CapturedLog();
        using var file = new MemoryStream(Encoding.UTF8.GetBytes(json));
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.Configuration.AddConfiguration(new ConfigurationBuilder().AddInMemoryCollection([new("Mosaik:Listen", "127.0.0.1:0")]).Build()).AddJsonStream(file);
        builder.Services.AddSingleton<ILoggerProvider>(lines).AddProtocolNode("shop", Hosts.FastShutdown);
        var host = builder.Build();
        await host.StartAsync();
        await Hosts.StopAsync(host);
        return [.. lines.Warnings];
    }
}
