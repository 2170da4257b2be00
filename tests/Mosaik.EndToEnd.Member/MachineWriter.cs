using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Member;

/// <summary>A program that has only a network name, and appends consecutive numbers to a list until its input ends.</summary>
/// <remarks>It prints each number whose write was acknowledged. Without a first number, it prints the list instead.</remarks>
internal static class MachineWriter
{
    private const int Writers = 32;

    public static async Task RunAsync(string name, long? first)
    {
        await using var network = await Network.StartAsync(name, Reach.ThisMachine);
        await using var numbers = network.Collections.Vec<long>("numbers");
        if (first is not { } last)
        {
            await numbers.When.Online();
            Console.WriteLine(string.Join(' ', numbers));
            return;
        }

        var end = Task.Run(Console.In.ReadToEnd);
        await Task.WhenAll(Enumerable.Range(0, Writers).Select(async _ =>
        {
            while (!end.IsCompleted)
            {
                var number = Interlocked.Increment(ref last);
                try
                {
                    await numbers.PushBackAsync(number);
                    Console.WriteLine(number);
                }
                catch (MosaikException error)
                {
                    await Console.Error.WriteLineAsync(error.Message);
                }
            }
        }));
    }
}
