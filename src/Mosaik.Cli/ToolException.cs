namespace Mosaik.Cli;

/// <summary>An error that the user can act on. The CLI prints its message without a stack trace.</summary>
internal sealed class ToolException(string message) : Exception(message);
