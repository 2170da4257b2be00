using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Mosaik.Groups;
using Mosaik.Hosting.Tests;
using Mosaik.Networking;
using Mosaik.Orleans;
using Mosaik.Primitives;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>The configuration sections of all data types have the same keys. Tickets have no key, because validators are code.</summary>
public sealed class BindingTests
{
    private static readonly string[] Settings =
    [
        "Safety=Majority:5", "Role=Learner", "Secret=s", "IsStored=false", "AllowBootstrap=false", "AllowEmptyStart=true", "AffectsReadiness=false",
        "ElectionTimeout=3s", "QuorumHoldTime=4s",
    ];

    private static readonly ReplicationOptions Expected = new()
    {
        Safety = Safety.Majority(5),
        Role = GroupRole.Learner,
        Secret = UniqueId.From("s"),
        IsStored = false,
        AllowBootstrap = false,
        AllowEmptyStart = true,
        AffectsReadiness = false,
        ElectionTimeout = TimeSpan.FromSeconds(3),
        QuorumHoldTime = TimeSpan.FromSeconds(4),
    };

    [Fact]
    public async Task The_settings_reach_each_group()
    {
        string[] sections = ["Collections:map", "Collections:table", "Collections:queue", "Groups:rate-limits", "Locks"];

        // Rate limits take their safety mode only from code. Released versions ignore that key, so reading it would change the group's id.
        using var host = Hosts.Build(
            static services => services.AddMosaikLocks().AddMosaik("shop", Hosts.FastShutdown).AddMap<int, int>("map").AddTable<int, int>("table")
                .AddRateLimits(configure: static options => options with { Safety = Expected.Safety }).AddWorkQueue<int>("queue"),
            [.. sections.SelectMany(static _ => Settings, static (section, setting) => $"{section}:{setting}")]);
        await host.StartAsync();
        var groups = host.Services.GetRequiredService<Network>().Groups.Drivers;
        Assert.Equal(sections.Length, groups.Length);
        Assert.All(groups, static group => Check(group.Options));
        await Hosts.StopAsync(host);
    }

    [Fact]
    public void The_settings_reach_each_Orleans_provider()
    {
        string[] sections = ["Clustering", "Reminders", "GrainStorage:Default"];
        var builder = Host.CreateEmptyApplicationBuilder(
            new() { Args = [.. sections.SelectMany(static _ => Settings.Append("ProviderType=Mosaik"), static (section, setting) => $"Orleans:{section}:{setting}")] });
        builder.UseOrleans();
        using var services = builder.Services.BuildServiceProvider();
        Check(services.GetRequiredService<IOptions<MosaikClusteringOptions>>().Value.BaseReplicationOptions);
        Check(services.GetRequiredService<IOptions<MosaikTableOptions>>().Value.BaseReplicationOptions);
        Check(services.GetRequiredService<IOptionsMonitor<MosaikStorageOptions>>().Get("Default").BaseReplicationOptions);
    }

    [Theory, InlineData("Role=Leader", "must be Voter or Learner"), InlineData("Size=3", "is not a known setting")]
    public async Task A_wrong_setting_fails_the_start(string setting, string error)
    {
        using var host = Hosts.Build(static services => services.AddMosaikLocks().AddMosaik("shop", Hosts.FastShutdown), "Locks:IsStored=false", $"Locks:{setting}");
        Assert.Contains(error, (await Assert.ThrowsAsync<MosaikConfigurationException>(() => host.StartAsync())).Message);
    }

    private static void Check(ReplicationOptions actual) =>
        Assert.All(typeof(ReplicationOptions).GetProperties().Where(static option => option.Name != nameof(actual.Tickets)), option =>
        {
            Assert.NotEqual(option.GetValue(new ReplicationOptions()), option.GetValue(actual));
            Assert.Equal(option.GetValue(Expected), option.GetValue(actual));
        });
}
