using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

/// <summary>The setting <c>WaitForPeers</c>, and the variable with which the chart sets it.</summary>
public sealed class WaitForPeersTests
{
    [Theory]
    [InlineData(null, null, false), InlineData("true", null, true), InlineData(null, "true", true), InlineData("false", "true", false), InlineData(null, "", false)]
    public async Task The_setting_overrides_the_variable(string? setting, string? variable, bool expected)
    {
        using var host = Build(variable, setting is null ? [] : [$"WaitForPeers={setting}"]);
        await host.StartAsync();

        Assert.Equal(expected, host.Services.GetRequiredService<Network>().Groups.Context.WaitForPeers);
        Assert.Empty(SettingsLinter.Find(host.Services.GetRequiredService<IConfiguration>()));
        await host.StopAsync();
    }

    [Fact]
    public async Task An_invalid_variable_fails_the_start_and_is_named()
    {
        using var host = Build("perhaps");
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync());
        Assert.StartsWith("MOSAIK_WAIT_FOR_PEERS cannot be read: \"perhaps\" is neither true nor false", error.Message, StringComparison.Ordinal);
    }

    private static IHost Build(string? variable, params string[] settings)
    {
        var host = Hosts.Build(static services => services.AddMosaik("shop", Hosts.FastShutdown), settings);
        host.Services.GetRequiredService<IConfiguration>()[NodeSettings.WaitForPeersVariable] = variable;
        return host;
    }
}
