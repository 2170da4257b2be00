using System.Text.RegularExpressions;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>
/// The tutorials in docs/start and the README's programs, followed as they are written. They use fixed ports, <c>/tmp</c> and the directory
/// above the clone, so eng/scenarios/tutorials runs them for a separate user.
/// </summary>
public sealed class TutorialTests
{
    private const string Project = "../house";

    [Theory(Explicit = true), InlineData("shop.md"), InlineData("order-book.md"), InlineData("bootstrap-node.md"), InlineData("group-chat.md")]
    public async Task Every_step_shows_what_the_page_says(string page)
    {
        await using var reader = new TutorialRunner();
        Assert.NotEqual(0, await reader.FollowAsync(Repository.PathOf("docs", "start", page)));
    }

    [Fact(Explicit = true)]
    public async Task The_sensor_of_the_readme_prints_only_its_reading()
    {
        await using var reader = new TutorialRunner();
        var run = await CreateProjectAsync(reader, "## Two processes");
        await using Terminal display = new(run), sensor = new($"{run} -- sensor");
        Assert.Equal(["Reading { Room = kitchen, Celsius = 21 }"], await display.WaitForExitAsync());
        Assert.Empty(await sensor.WaitForExitAsync());
    }

    [Fact(Explicit = true)]
    public async Task The_counter_of_the_readme_continues_after_a_process_is_killed()
    {
        await using var reader = new TutorialRunner();
        var run = await CreateProjectAsync(reader, "## A state machine");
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

    /// <returns>The command that runs the README's first program after the heading.</returns>
    private static async Task<string> CreateProjectAsync(TutorialRunner reader, string heading)
    {
        var readme = await File.ReadAllTextAsync(Repository.PathOf("README.md"));
        await reader.RunToEndAsync($"dotnet new console -o {Project}");
        await reader.RunToEndAsync($"dotnet add {Project} reference src/Mosaik");
        await File.WriteAllTextAsync(Repository.PathOf(Project, "Program.cs"), readme.Split(heading)[1].Split("```csharp")[1].Split("```")[0]);
        await reader.RunToEndAsync($"dotnet build {Project}");
        return $"dotnet run --project {Project} --no-build";
    }
}
