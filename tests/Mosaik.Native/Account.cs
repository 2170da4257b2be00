namespace Mosaik.Native;

/// <summary>An encapsulated class, whose balance System.Text.Json writes but does not read.</summary>
internal sealed class Account
{
    public int Balance { get; private set; }

    public static Account With(int balance) => new() { Balance = balance };
}
