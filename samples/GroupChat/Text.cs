namespace GroupChat;

/// <summary>Formats messages and nicknames for the terminal.</summary>
internal static class Text
{
    private static readonly bool IsTerminal = !Console.IsOutputRedirected;
    private static readonly bool HasColors = IsTerminal && Environment.GetEnvironmentVariable("NO_COLOR") is null or "";

    public static string Of(UserInfo user) => Colored(user.Nickname, user.Color);

    public static string Of(Message message) => $"{Colored(message.From, message.Color)}: {Printable(message.Text)}";

    /// <summary>Erases the typed line. It is printed again, with the nickname, when it arrives in the history.</summary>
    public static void EraseTyped()
    {
        if (IsTerminal && !Console.IsInputRedirected)
            Console.Write("\e[1A\e[2K\r");
    }

    private static string Colored(string name, byte color) =>
        HasColors && color is >= 31 and <= 36 ? $"\e[{color}m{Printable(name)}\e[0m" : Printable(name);

    /// <summary>Neutralizes control characters, with which other users could rewrite the screen.</summary>
    private static string Printable(string text) =>
        string.Concat(text.Select(static character => char.IsControl(character) ? ' ' : character));
}
