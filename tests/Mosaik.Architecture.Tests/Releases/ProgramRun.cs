using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests.Releases;

/// <summary>How a program of the latest release runs unattended.</summary>
/// <param name="Output">A pattern that the combined output of its processes must match.</param>
internal sealed partial record ProgramRun(string Output = "")
{
    private static readonly ProgramRun Host = new("Application started") { IsEndless = true, IsHost = true };
    private static readonly ProgramRun Restocking = Host with { Requests = ["POST /restock/apple", "GET /stock/apple 100"] };
    private static readonly ProgramRun Stocking = Host with { Requests = ["PUT /stock/apple?count=3", "GET /stock/apple 3"] };
    private static readonly ProgramRun Shop = Host with { Output = "Now listening", Requests = ["PUT /stock/apple?count=3", "POST /orders/apple", "GET /stock/apple 2"] };

    private static readonly Dictionary<string, ProgramRun> Runs = new(StringComparer.Ordinal)
    {
        ["README 1"] = new("kitchen, Celsius = 21") { Commands = ["", "sensor kitchen"] },
        ["README 2"] = Restocking,
        ["docs/guides/analyzer 1"] = new("^sold out$"),
        ["docs/guides/cache 1"] = new("^<h1>Shop</h1>$"),
        ["docs/guides/collections 1"] = new("^10$"),
        ["docs/guides/collections 2"] = new("^pack, ship$"),
        ["docs/guides/collections 3"] = new("^True\nFalse$"),
        ["docs/guides/collections 4"] = new("^closed$"),
        ["docs/guides/collections 5"] = new("^False\nann$"),
        ["docs/guides/collections 6"] = new("^ann outbids 120\n130$"),
        ["docs/guides/collections 7"] = new("^apples: .*3") { IsEndless = true },
        ["docs/guides/databases 1"] = new("^Order "),
        ["docs/guides/discovery 1"] = new("^1 peers$") { Commands = ["", ""], IsEndless = true },
        ["docs/guides/discovery 2"] = new(@"^21\.5$") { Commands = ["sensor", "collector"], IsEndless = true },
        ["docs/guides/functions 1"] = new(@"^7\.5$"),
        ["docs/guides/groups 1"] = new("^1$"),
        ["docs/guides/hosting 1"] = Stocking,
        ["docs/guides/hosting 2"] = new("^1 starts$") { IsEndless = true },
        ["docs/guides/leaders-and-locks 2"] = Host with { Requests = ["POST /invoices"] },
        ["docs/guides/queues 1"] = Host with { Requests = ["POST /thanks/1?customer=ann"] },
        ["docs/guides/streams 1"] = new(@"^21\.5$"),
        ["docs/guides/tables 1"] = new("^friday/13: .*sold"),
        ["docs/guides/tables 3"] = new("^Discard your copy") { IsEndless = true },
        ["docs/guides/tables 4"] = new("^1$"),
        ["docs/integrations/rate-limits 1"] = Host with { Requests = ["GET /prices cheap"] },
        ["docs/start/bootstrap-node 1"] = new("^peers: .*(seed|sensor)") { Commands = ["seed", "sensor"], IsEndless = true },
        ["docs/start/from-redis 1"] = new("^1$"),
        ["docs/start/group-chat 1"] = new("^here: ann$") { Commands = ["ann"] },
        ["docs/start/quick-start 2"] = new("^notes: hello$") { Input = "hello", IsEndless = true },
        ["docs/start/quick-start 3"] = new("^3$") { Commands = ["", "", ""], Input = "count", IsEndless = true },
        ["docs/start/quick-start 4"] = Restocking,
        ["samples/EventBus"] = new(@"^order \d+: shipped$") { Commands = ["orders --environment Production", "billing --environment Production"], IsEndless = true },
        ["samples/OrderBook"] = new("OK: All 3 matchers executed"),
        ["samples/Pipeline"] = new("OK: None of the .* readings was lost"),
        ["samples/QuickStart"] = new("(?s)Celsius = 20.*Celsius = 21.*Celsius = 22") { Commands = ["", "sensor"] },
        ["samples/RealWorld"] = Host with { Requests = ["""GET /api/tags {"tags":[]}"""] },
        ["samples/Recipes"] = new(@"^auction\s+OK: "),
        ["samples/Shop"] = Shop,
        ["samples/StockService"] = Host with { Output = "(?s)(Application started.*){3}", Commands = ["--environment Production"] },
        ["src/Mosaik.AspNetCore/README 1"] = Host with { Requests = ["PUT /stock/apple?count=3"] },
        ["src/Mosaik.Templates/templates/mosaik-node"] = new("^1 visits") { IsEndless = true },
        ["src/Mosaik.Templates/templates/mosaik-service"] = Shop,
        ["src/Mosaik.Ui/README 1"] = Host,
    };

    // The other blocks of package READMEs are fragments, which are only compiled too.
    private static readonly string[] OnlyCompiled =
    [
        // These programs wait for a peer that their page does not show, or print nothing that a test could wait for.
        "docs/guides/discovery 3", "docs/guides/functions 3", "docs/guides/groups 4", "docs/guides/groups 5", "docs/guides/streams 2", "docs/guides/streams 4",
        "docs/guides/streams 6", "docs/guides/streams 7", "docs/guides/streams 8", "docs/guides/streams 9", "docs/operations/consistency 1",

        // These need a secret, a database, another project or the application's own code.
        "docs/guides/outbox 2", "docs/guides/testing 2", "docs/integrations/aspire 1", "docs/operations/security 3", "docs/reference/state-transfer 1",
        "docs/reference/ticket-rules 1",

        // These would send to other hosts.
        "docs/guides/queues 3", "docs/operations/connectivity 1", "docs/operations/connectivity 2", "docs/operations/security 2", "samples/Bootstrap", "samples/GroupChat",
    ];

    /// <summary>The programs that are listed here.</summary>
    public static IEnumerable<string> ListedNames => Runs.Keys.Concat(OnlyCompiled);

    /// <summary>The arguments of each process. The processes start together.</summary>
    private string[] Commands { get; init; } = [""];

    /// <summary>A line that each process reads.</summary>
    private string? Input { get; init; }

    /// <summary>Whether the program runs until it is stopped. Otherwise each process must exit with code 0.</summary>
    private bool IsEndless { get; init; }

    /// <summary>Whether the program gets its requests and then SIGTERM, after which it must exit with code 0.</summary>
    private bool IsHost { get; init; }

    /// <summary>HTTP requests in the form "METHOD PATH", which must succeed. A third word is the response, for which the request is repeated.</summary>
    private string[] Requests { get; init; } = [];

    /// <summary>Returns null if the program is only compiled. By default, a host must start and stop, and any other program must exit.</summary>
    public static ProgramRun? Find(DocumentedProgram program)
    {
        if (Runs.TryGetValue(program.Name, out var run))
            return run;
        if (OnlyCompiled.Contains(program.Name, StringComparer.Ordinal) || program.Name.StartsWith("src/", StringComparison.Ordinal))
            return null;
        return HostStart().IsMatch(program.Files["Program.cs"]) ? Host : new();
    }

    /// <summary>Runs the compiled program with its settings. <c>Reach.ThisMachine</c> finds nodes through the home directory, which keeps programs apart.</summary>
    public async Task RunAsync(DocumentedProgram program, string assembly, string home)
    {
        var folder = Directory.CreateDirectory(Path.Combine(home, "app")).FullName;
        foreach (var (name, text) in program.Files.Where(static file => Path.GetExtension(file.Key) is ".json"))
            await File.WriteAllTextAsync(Path.Combine(folder, name), text);
        var variables = new Dictionary<string, string>(StringComparer.Ordinal)
        {
            ["HOME"] = home,
            ["DOTNET_ENVIRONMENT"] = "Development",
            ["ASPNETCORE_URLS"] = "http://127.0.0.1:0",
            ["KUBERNETES_SERVICE_HOST"] = "", // the test itself may run in a pod
        };
        var processes = Array.ConvertAll(Commands, command => new SnippetProcess(assembly, command.Split(' ', StringSplitOptions.RemoveEmptyEntries), folder, variables));
        try
        {
            await ObserveAsync(processes);
        }
        catch (Exception error) when (error is TimeoutException or HttpRequestException)
        {
            Assert.Fail($"{error.Message}\n{string.Join('\n', processes.SelectMany(static process => process.Output.TakeLast(40)))}");
        }
        finally
        {
            Array.ForEach(processes, static process => process.Dispose());
        }
    }

    private static async Task AssertExitsAsync(SnippetProcess process)
    {
        var code = await process.WaitForExitAsync();
        Assert.True(code == 0, $"The program has exited with code {code}:\n{string.Join('\n', process.Output.TakeLast(40))}");
    }

    private async Task ObserveAsync(SnippetProcess[] processes)
    {
        foreach (var process in processes)
        {
            if (Input is not null)
                await process.Input.WriteLineAsync(Input);
            if (!IsEndless)
                process.Input.Close();
        }

        if (!IsEndless)
        {
            await foreach (var exit in Task.WhenEach(processes.Select(AssertExitsAsync)))
                await exit; // the other processes could wait forever for one that has failed
        }

        await SnippetProcess.WaitForOutputAsync(Output, processes);
        if (!IsHost)
            return;
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        foreach (var words in Requests.Select(static request => request.Split(' ')))
        {
            var url = new Uri(await processes[0].GetUrlAsync() + words[1]);
            await BusyMachine.UntilAsync(
                async () =>
                {
                    using var request = new HttpRequestMessage(new(words[0]), url);
                    using var response = (await http.SendAsync(request)).EnsureSuccessStatusCode();
                    return words is not [_, _, var expected] || await response.Content.ReadAsStringAsync() == expected;
                },
                string.Join(' ', words));
        }

        await processes[0].TerminateAsync();
        await AssertExitsAsync(processes[0]);
    }

    [GeneratedRegex(@"(\bapp|\.Build\(\))\.Run(Async)?\(\)", RegexOptions.ExplicitCapture)]
    private static partial Regex HostStart();
}
