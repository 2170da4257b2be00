using System.Diagnostics;

namespace OrderBook;

/// <summary>Runs a participant as a child process, which is this program in another role.</summary>
internal static class ChildProcess
{
    // The secret is not an argument, because every user of the host can see arguments.
    private const string SecretVariable = "ORDER_BOOK_GROUP_SECRET";
    private const string DataVariable = "ORDER_BOOK_DATA";

    /// <summary>Starts the process and waits for it to exit. Its input is closed when all participants are done.</summary>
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
            throw new InvalidOperationException($"exited with code {process.ExitCode}");
    }

    /// <summary>The entry point of the child process.</summary>
    public static async Task<int> BeAsync(string name, string network, string? contact)
    {
        using var deadline = new CancellationTokenSource(Conductor.Patience);
        var secret = Environment.GetEnvironmentVariable(SecretVariable)
            ?? throw new InvalidOperationException($"{SecretVariable} is not set");
        using var allAreDone = new CancellationTokenSource();
        var input = Task.Run(() =>
        {
            Console.In.ReadToEnd(); // only the end of the input matters
            allAreDone.Cancel();
        });
        var data = Environment.GetEnvironmentVariable(DataVariable) is { Length: > 0 } path ? path : null;
        await Node.RunAsync(name, new Exchange(network, secret, contact) { Data = data }, Console.WriteLine, allAreDone.Token, deadline.Token);
        await input;
        return 0;
    }
}
