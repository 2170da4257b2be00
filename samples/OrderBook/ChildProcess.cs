using System.Diagnostics;

namespace OrderBook;

/// <summary>A participant as a process of its own: this program again, in another role.</summary>
internal static class ChildProcess
{
    // Not an argument: those can be seen by every user of the machine.
    private const string SecretVariable = "ORDER_BOOK_GROUP_SECRET";
    private const string DataVariable = "ORDER_BOOK_DATA";

    /// <summary>Starts one and waits for its end. Its input is closed when all are done.</summary>
    public static async Task RunAsync(
        string name, Exchange exchange, Action<string> say, CancellationToken allAreDone, CancellationToken cancellation)
    {
        var program = Environment.ProcessPath ?? "dotnet";
        var start = new ProcessStartInfo(program) { RedirectStandardInput = true, RedirectStandardOutput = true };
        if (Path.GetFileNameWithoutExtension(program) == "dotnet")
            start.ArgumentList.Add(typeof(ChildProcess).Assembly.Location);
        start.ArgumentList.Add("node");
        start.ArgumentList.Add(name);
        start.ArgumentList.Add(exchange.Network);
        if (exchange.Contact is { } contact)
            start.ArgumentList.Add(contact);
        start.Environment[SecretVariable] = exchange.GroupSecret;
        start.Environment[DataVariable] = exchange.Data;
        using var process = Process.Start(start) ?? throw new InvalidOperationException("cannot start a process");
        await using var closing = allAreDone.Register(process.StandardInput.Close);
        try
        {
            while (await process.StandardOutput.ReadLineAsync(cancellation) is { } line)
                say(line);
            await process.WaitForExitAsync(cancellation);
        }
        finally
        {
            if (!process.HasExited)
                process.Kill();
        }

        if (process.ExitCode != 0)
            throw new InvalidOperationException($"ended with exit code {process.ExitCode}");
    }

    /// <summary>What the process does that was started so.</summary>
    public static async Task<int> BeAsync(string name, string network, string? contact)
    {
        using var deadline = new CancellationTokenSource(Conductor.Patience);
        var secret = Environment.GetEnvironmentVariable(SecretVariable)
            ?? throw new InvalidOperationException($"{SecretVariable} is not set");
        using var allAreDone = new CancellationTokenSource();
        var input = Task.Run(() =>
        {
            Console.In.ReadToEnd(); // its end is all there is to it
            allAreDone.Cancel();
        });
        var data = Environment.GetEnvironmentVariable(DataVariable) is { Length: > 0 } path ? path : null;
        await Node.RunAsync(name, new Exchange(network, secret, contact) { Data = data }, Console.WriteLine, allAreDone.Token, deadline.Token);
        await input;
        return 0;
    }
}
