using System.IO.MemoryMappedFiles;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Streams;

namespace Mosaik.EndToEnd.Worker;

/// <summary>
/// A member of a shared subscription for KilledMemberTests. All members map one file, whose pages survive a killed process. The file has two
/// bytes per message: how often the message was handled, and whether it was ever handled before the previous message of its key.
/// </summary>
internal sealed class SharingMember(MemoryMappedViewAccessor record) : IStreamHandler<SharingMember.Reading>
{
    public static async Task RunAsync(HostApplicationBuilder builder, string recordPath)
    {
        await using var file = new FileStream(recordPath, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        using var map = MemoryMappedFile.CreateFromFile(file, mapName: null, capacity: 0, MemoryMappedFileAccess.ReadWrite, HandleInheritability.None, leaveOpen: true);
        using var record = map.CreateViewAccessor();
        builder.Services.AddSingleton(record).AddMosaik("sharing", OpenNode.Configure)
            .AddStreamHandler<Reading, SharingMember>("readings", static options => options with { Name = "record", Key = r => r.Key, Concurrency = 4 });
        using var host = builder.Build();
        await host.StartAsync();
        Console.WriteLine(host.Services.GetRequiredService<Network>().Local.Id);
        await host.WaitForShutdownAsync();
    }

    public Task HandleAsync(StreamMessage<Reading> message, CancellationToken cancellationToken)
    {
        var (_, number, previous) = message.Value;
        if (previous is { } earlier && record.ReadByte(2 * earlier) == 0)
            record.Write((2 * number) + 1, true);
        record.Write(2 * number, (byte)(record.ReadByte(2 * number) + 1));
        return Task.CompletedTask;
    }

    internal sealed record Reading(int Key, int Number, int? Previous);
}
