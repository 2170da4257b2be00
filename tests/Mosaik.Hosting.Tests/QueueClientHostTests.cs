using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Networking;

namespace Mosaik.Hosting.Tests;

/// <summary>Hosts that are clients of a work queue.</summary>
public sealed class QueueClientHostTests : ClusterHosts
{
    private const string Key = "Key=3f1c9a7e5b2d8046e1f7a3c95d0b6284", Listen = "Listen=127.0.0.1:0", ClientRole = "Collections:mails:Role=Client";

    [Theory, InlineData(true), InlineData(false)]
    public async Task A_client_needs_neither_replicas_nor_a_data_directory(bool isRoleInSettings)
    {
        using var server = await StartAsync("Production", static builder => AddShop(builder).AddWorkQueue<string>("mails"), Key, Listen, "Replicas=1", "Allow=NoPersistence");
        await Get<WorkQueue<string>>(server).When.Online();
        string[] settings = [Key, Listen, $"Peers={Hosts.AddressOf(server)}", .. isRoleInSettings ? [ClientRole] : Array.Empty<string>()];
        using var client = await StartAsync(
            "Production", builder => AddShop(builder).AddWorkQueue<string>("mails", o => isRoleInSettings ? o : o with { Role = GroupRole.Client }), settings);

        Assert.True(await Get<WorkQueue<string>>(client).EnqueueAsync("mail", new() { Id = "a" }));
        Assert.Equal(JobState.Waiting, (await Get<WorkQueue<string>>(server).GetStatusAsync("a"))?.State);
        await Hosts.StopAsync(client);
        await Hosts.StopAsync(server);
    }

    [Fact]
    public async Task A_client_with_a_recurring_job_fails_the_start()
    {
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => StartAsync(
            "Production", static builder => AddShop(builder).AddWorkQueue<string>("mails").AddRecurringJob("nightly", "0 3 * * *", static _ => "mail"), Key, Listen, ClientRole));
        Assert.Contains("its Role is Client", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_member_of_another_queue_still_needs_a_data_directory()
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync(
            "Production",
            static builder =>
            {
                AddShop(builder).AddWorkQueue<string>("mails");
                AddShop(builder).AddWorkQueue<int>("scans");
            },
            Key, Listen, ClientRole));
        Assert.Contains("DataDirectory is missing", error.Message, StringComparison.Ordinal);
    }
}
