using System.Globalization;
using System.Threading.Channels;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Member;

/// <summary>A program that has only a network name, and appends consecutive numbers to a list. Each input line requests a number of writes.</summary>
/// <remarks>It prints each number after its write, negated if the write has failed. Without a first number, it prints the list instead.</remarks>
internal static class MachineWriter
{
    private const int Writers = 32;

    public static async Task RunAsync(string name, long? first)
    {
        await using var network = await Network.StartAsync(name);
        await using var numbers = network.Collections.Vec<long>("numbers");
        if (first is not { } last)
        {
            await numbers.When.Online();
            Console.WriteLine(string.Join(' ', numbers));
            return;
        }

        var pending = Channel.CreateUnbounded<long>();
        var writers = Task.WhenAll(Enumerable.Range(0, Writers).Select(async _ =>
        {
            await foreach (var number in pending.Reader.ReadAllAsync())
            {
                try
                {
                    await numbers.PushBackAsync(number);
                    Console.WriteLine(number);
                }
                catch (MosaikException error)
                {
                    await Console.Error.WriteLineAsync(error.Message);
                    Console.WriteLine(-number);
                }
            }
        }));
        while (await Console.In.ReadLineAsync() is { } line)
        {
            for (var count = int.Parse(line, CultureInfo.InvariantCulture); count > 0; count--)
                await pending.Writer.WriteAsync(++last);
        }

        pending.Writer.Complete();
        await writers;
    }
}
