using System.Net;
using System.Text.RegularExpressions;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>
/// The tutorials in docs/start and the README's programs, followed as they are written. They use fixed ports, <c>/tmp</c> and the directory
/// above the clone, so eng/scenarios/tutorials runs them for a separate user.
/// </summary>
public sealed class TutorialTests
{
    private const string Project = "../house", Service = "../shop";

    private static readonly string Readme = Repository.PathOf("README.md"), QuickStart = Repository.PathOf("docs", "start", "quick-start.md");
    private static readonly Lazy<Task> Templates = new(InstallTemplatesAsync);

    private static string[] ServiceCommands =>
        File.ReadAllText(Readme).Split("```sh\n")[2].Split("\n```")[0].Split('\n');

    [Theory(Explicit = true), InlineData("shop.md"), InlineData("order-book.md"), InlineData("order-flow.md"), InlineData("bootstrap-node.md"), InlineData("group-chat.md")]
    public async Task Every_step_shows_what_the_page_says(string page)
    {
        await Templates.Value;
        await using var reader = new TutorialRunner();
        Assert.NotEqual(0, await reader.FollowAsync(Repository.PathOf("docs", "start", page)));
    }

    [Fact(Explicit = true)]
    public async Task The_sensor_of_the_readme_prints_only_its_reading()
    {
        await using var reader = new TutorialRunner();
        var run = await CreateProjectAsync(reader, Readme, "## A stream");
        await using Terminal display = new(run), sensor = new($"{run} -- sensor kitchen");
        Assert.Equal(["Reading { Room = kitchen, Celsius = 21 }"], await display.WaitForExitAsync());
        Assert.Empty(await sensor.WaitForExitAsync());
    }

    [Fact(Explicit = true)]
    public async Task A_worker_of_the_readme_takes_over_the_room_of_a_killed_worker()
    {
        await using var reader = new TutorialRunner();
        var run = await CreateProjectAsync(reader, Readme, "## A stream");
        await using (var first = new Terminal($"{run} -- worker"))
            await ReportAsync(first);
        await using var second = new Terminal($"{run} -- worker");
        await ReportAsync(second);

        async Task ReportAsync(Terminal worker)
        {
            await reader.RunToEndAsync($"{run} -- sensor kitchen");
            await worker.ExpectAsync(new("^Reading { Room = kitchen, Celsius = 21 }$", RegexOptions.None, BusyMachine.Timeout));
        }
    }

    [Fact(Explicit = true)]
    public async Task The_counter_of_the_quick_start_continues_after_a_process_is_killed()
    {
        await using var reader = new TutorialRunner();
        var run = await CreateProjectAsync(reader, QuickStart, "## A state machine");
        await using Terminal second = new(run), third = new(run);
        await using (var first = new Terminal(run))
        {
            await CountAsync(first, "1");
            await CountAsync(second, "2");
            await CountAsync(third, "3");
        }

        await CountAsync(second, "4");
        await CountAsync(third, "5");

        static async Task CountAsync(Terminal terminal, string expected)
        {
            await terminal.TypeAsync("");
            await terminal.ExpectAsync(new($"^{expected}$", RegexOptions.None, BusyMachine.Timeout));
        }
    }

    [Fact(Explicit = true)]
    public async Task The_service_of_the_readme_takes_five_commands_and_refuses_a_renamed_property()
    {
        Assert.Equal(5, ServiceCommands.Length);
        await Templates.Value;
        await using var reader = new TutorialRunner();
        using var http = new HttpClient { Timeout = BusyMachine.Timeout };
        await reader.RunToEndAsync(ServiceCommands[3]);
        await RunAsync("Healthy", async url =>
        {
            Assert.Equal(HttpStatusCode.NoContent, (await SendAsync(HttpMethod.Put, $"{url}/stock/apple?count=3")).Status);
            Assert.Equal((HttpStatusCode.OK, "2"), await SendAsync(HttpMethod.Post, $"{url}/orders/apple"));
        });

        var database = Repository.PathOf(Service, "ShopDatabase.cs");
        await File.WriteAllTextAsync(database, (await File.ReadAllTextAsync(database)).Replace("string Item", "string Product", StringComparison.Ordinal));
        await RunAsync("Product", async url =>
        {
            Assert.Equal(HttpStatusCode.ServiceUnavailable, (await SendAsync(HttpMethod.Post, $"{url}/orders/apple")).Status);
            Assert.Equal((HttpStatusCode.OK, "2"), await SendAsync(HttpMethod.Get, $"{url}/stock/apple")); // the other table has not changed
        });

        var fix = (await File.ReadAllTextAsync(Repository.PathOf("docs", "start", "shop.md"))).Split("Declare the property as `")[1].Split('`')[0];
        await File.WriteAllTextAsync(database, (await File.ReadAllTextAsync(database)).Replace("string Product", fix, StringComparison.Ordinal));
        await RunAsync("Healthy", async url => Assert.Equal((HttpStatusCode.OK, "1"), await SendAsync(HttpMethod.Post, $"{url}/orders/apple")));

        foreach (var page in new[] { Readme, QuickStart })
        {
            await File.WriteAllTextAsync(Repository.PathOf(Service, "Program.cs"), await ReadProgramAsync(page, "## A web service"));
            await reader.RunToEndAsync($"dotnet build {Service} -warnaserror");
            Directory.Delete(Repository.PathOf(Service, ".mosaik"), recursive: true);
            await RunAsync("Healthy", async url =>
            {
                Assert.Equal(HttpStatusCode.OK, (await SendAsync(HttpMethod.Post, $"{url}/restock/apple")).Status);
                await BusyMachine.UntilAsync(async () => (await SendAsync(HttpMethod.Get, $"{url}/stock/apple")).Text == "100", "the item is in stock");
            });
        }

        async Task RunAsync(string readiness, Func<string, Task> use)
        {
            await using var service = new Terminal(ServiceCommands[4]);
            var url = (await service.ExpectAsync(new("Now listening on: (?<url>.+)", RegexOptions.None, BusyMachine.Timeout))).Groups["url"].Value;

            // The probe makes an unready service log its reason.
            var logged = readiness == "Healthy" ? null : service.ExpectAsync(new($"This replica is not ready: .*{readiness}", RegexOptions.None, BusyMachine.Timeout));
            await BusyMachine.UntilAsync(async () => (await SendAsync(HttpMethod.Get, $"{url}/ready")).Text == readiness || logged is { IsCompleted: true }, readiness);
            await (logged ?? Task.CompletedTask);
            await use(url);
            await service.InterruptAsync();
        }

        async Task<(HttpStatusCode Status, string Text)> SendAsync(HttpMethod method, string url)
        {
            using var request = new HttpRequestMessage(method, url);
            using var response = await http.SendAsync(request);
            return (response.StatusCode, await response.Content.ReadAsStringAsync());
        }
    }

    /// <summary>Runs the README's first three commands. The gate has already packed this commit into the same directory.</summary>
    private static async Task InstallTemplatesAsync()
    {
        await using var reader = new TutorialRunner();
        var isPacked = Directory.Exists(Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), "feed"));
        foreach (var command in ServiceCommands[(isPacked ? 1 : 0)..3])
            await reader.RunToEndAsync(command);
    }

    /// <returns>The command that runs the page's first program after the heading.</returns>
    private static async Task<string> CreateProjectAsync(TutorialRunner reader, string page, string heading)
    {
        await reader.RunToEndAsync($"dotnet new console -o {Project}");
        await reader.RunToEndAsync($"dotnet add {Project} reference src/Mosaik");
        await File.WriteAllTextAsync(Repository.PathOf(Project, "Program.cs"), await ReadProgramAsync(page, heading));
        await reader.RunToEndAsync($"dotnet build {Project}");
        return $"dotnet run --project {Project} --no-build";
    }

    private static async Task<string> ReadProgramAsync(string page, string heading) =>
        (await File.ReadAllTextAsync(page)).Split(heading)[1].Split("```csharp")[1].Split("```")[0];
}
