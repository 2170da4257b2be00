using Mosaik.Cli;

namespace Mosaik.EndToEnd.Tests;

/// <summary>
/// One run of the <c>mosaik</c> tool inside this process, which costs a hundredth of a process: for usage, help, identities, and for how
/// commands end. What commands with a node write to stdout is not seen.
/// </summary>
internal sealed record ToolCall(int ExitCode, string Output, string Errors)
{
    // The parser builds parts of its commands when they are first needed.
    private static readonly Lock Parser = new();

    // The logs of its nodes would stand between the results of the tests.
    static ToolCall() => Console.SetError(TextWriter.Null);

    public static Task<ToolCall> RunAsync(params string[] arguments) => RunAsync([], arguments);

    /// <summary>Runs it to its end.</summary>
    /// <param name="variables">Its whole environment.</param>
    /// <param name="arguments">Its command line.</param>
    /// <param name="isInterrupted">Whether it gets a signal when it writes its first line on stderr, such as its address.</param>
    public static async Task<ToolCall> RunAsync(Dictionary<string, string> variables, string[] arguments, bool isInterrupted = false)
    {
        using var stop = new CancellationTokenSource();
        await using var output = new StringWriter { NewLine = "\n" };
        await using var errors = new Lines(isInterrupted ? stop : null) { NewLine = "\n" };
        Task<int> run;
        lock (Parser)
            run = Program.RunAsync(arguments, variables, output, errors, stop.Token);
        return new ToolCall(await run.WaitAsync(BusyMachine.Patience), output.ToString(), errors.ToString().TrimEnd('\n'));
    }

    private sealed class Lines(CancellationTokenSource? stop) : StringWriter
    {
        public override async Task WriteLineAsync(string? value)
        {
            await base.WriteLineAsync(value);
            stop?.Cancel();
        }
    }
}
