using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Tickets.Tdx;

/// <summary>
/// The measurement registers that identify the software in an Intel TDX trust domain, each as 96 hexadecimal digits. In a parsed
/// attestation quote, all registers are set. When you configure a validator, set only the registers that you want to check.
/// </summary>
public sealed record TdxMeasurements
{
    internal const int RegisterLength = 48;

    /// <summary>The MRTD register, which measures the initial image (the firmware) of the trust domain.</summary>
    public string? Mrtd { get; init => field = ValidateRegister(value, nameof(Mrtd)); }

    /// <summary>The RTMR0 register, which usually measures the firmware configuration.</summary>
    public string? Rtmr0 { get; init => field = ValidateRegister(value, nameof(Rtmr0)); }

    /// <summary>The RTMR1 register, which usually measures the kernel.</summary>
    public string? Rtmr1 { get; init => field = ValidateRegister(value, nameof(Rtmr1)); }

    /// <summary>
    /// The RTMR2 register, which usually measures the kernel command line and the initial file system.
    /// </summary>
    public string? Rtmr2 { get; init => field = ValidateRegister(value, nameof(Rtmr2)); }

    /// <summary>The RTMR3 register, which holds measurements made by the application.</summary>
    public string? Rtmr3 { get; init => field = ValidateRegister(value, nameof(Rtmr3)); }

    /// <summary>A hash of the register values, not a digital signature. An unset register is hashed as repetitions of its filler byte.</summary>
    internal UniqueId Signature => Registers.Aggregate(
        UniqueId.From("mosaik.tee.tdx.measurements-criteria.v1"),
        static (id, register) => id.Derive(
            register.Value is { } value ? Convert.FromHexString(value) : Enumerable.Repeat(register.Filler, RegisterLength).ToArray()));

    private (string Name, string? Value, byte Filler)[] Registers =>
        [("MRTD", Mrtd, 9), ("RTMR0", Rtmr0, 1), ("RTMR1", Rtmr1, 2), ("RTMR2", Rtmr2, 3), ("RTMR3", Rtmr3, 4)];

    /// <summary>Returns the name and actual value of the first required register that does not match, or null if all match.</summary>
    internal string? FindMismatch(TdxMeasurements actual) => Registers.Zip(actual.Registers)
        .Where(static pair => pair.First.Value is not null && pair.First.Value != pair.Second.Value)
        .Select(static pair => $"{pair.Second.Name} {pair.Second.Value}").FirstOrDefault();

    private static string? ValidateRegister(string? value, string property)
    {
        OptionCheck.Require(value is null || (value.Length == 2 * RegisterLength && value.All(char.IsAsciiHexDigit)), property, "must be 96 hexadecimal digits");
        return value?.ToLowerInvariant();
    }
}
