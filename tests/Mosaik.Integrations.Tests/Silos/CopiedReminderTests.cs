using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Tests;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;

namespace Mosaik.Integrations.Tests.Silos;

public sealed class CopiedReminderTests : IDisposable
{
    private readonly DirectoryInfo _store = Directory.CreateTempSubdirectory();

    public void Dispose() => _store.Delete(recursive: true);

    [Fact]
    public async Task A_copy_starts_only_its_own_reminders_until_the_others_are_resumed()
    {
        await File.WriteAllTextAsync(Path.Combine(_store.FullName, "mosaik-backup"), ""); // marks the backup's volume
        await RegisterAndListAsync("shop", "Backup", "old");
        Assert.Equal(["new"], await RegisterAndListAsync("staging", "RestoreFrom", "new"));
        Assert.Equal(["new", "old"], await RegisterAndListAsync("staging", "RestoreFrom", "new", resumes: true));
        Assert.Equal(["new", "old"], await RegisterAndListAsync("shop", "RestoreFrom", "new"));
    }

    private async Task<List<string>> RegisterAndListAsync(string network, string setting, string reminder, bool resumes = false)
    {
        var host = Hosts.Build(
            services => services.AddOrleans(silo => silo.UseMosaikClustering()
                    .UseMosaikReminders(options => (options.IsStored, options.Timeout, options.ResumeCopiedReminders) = (false, BusyMachine.Timeout, resumes)))
                .AddMosaik(network, static options => Hosts.FastShutdown(options) with { ShutdownTimeout = BusyMachine.Timeout }),
            "Replicas=1", $"{setting}={new Uri(_store.FullName).AbsoluteUri}");
        await using var disposal = (IAsyncDisposable)host;
        var table = host.Services.GetRequiredService<IReminderTable>();
        await table.UpsertRow(new ReminderEntry { GrainId = GrainId.Create("cart", "ann"), ReminderName = reminder, Period = TimeSpan.FromHours(1) });
        return [.. (await table.ReadRows(0, 0)).Reminders.Select(static entry => entry.ReminderName)];
    }
}
