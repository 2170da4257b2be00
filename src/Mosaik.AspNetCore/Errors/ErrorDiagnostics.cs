using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Diagnostics;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Mosaik.AspNetCore.Errors;

/// <summary>Keeps <c>UseExceptionHandler</c> from reporting an exception as unhandled when Mosaik responds to it with 409 or 503.</summary>
internal static class ErrorDiagnostics
{
    private const string Category = "Microsoft.AspNetCore.Diagnostics.ExceptionHandlerMiddleware";

    private static readonly AsyncLocal<HeldResponse?> Watched = new();

    /// <summary>Applies to the rest of the calling async method, which must be the middleware's.</summary>
    public static void Watch(HeldResponse response) => Watched.Value = response;

    /// <summary>Treats Mosaik's response like that of an <see cref="IExceptionHandler"/>, which is not reported unless the application asks for it.</summary>
    public static void AddCallback(ExceptionHandlerOptions options)
    {
        var suppresses = options.SuppressDiagnosticsCallback ?? (static context => context.ExceptionHandledBy == ExceptionHandledType.ExceptionHandlerService);
        options.SuppressDiagnosticsCallback = context =>
        {
            if (Watched.Value is not { } response)
                return suppresses(context);
            Watched.Value = null; // the log filter must not overrule the application's callback
            response.CorrectStatus(); // the handlers may have written nothing
            var handledBy = response.IsReplaced ? ExceptionHandledType.ExceptionHandlerService : context.ExceptionHandledBy;
            return suppresses(new() { HttpContext = context.HttpContext, Exception = context.Exception, ExceptionHandledBy = handledBy });
        };
    }

    /// <summary>Covers the overloads with a path or a delegate, which ignore the configured <see cref="ExceptionHandlerOptions"/>.</summary>
    public static void AddLogFilter(LoggerFilterOptions options)
    {
        // A logger uses only the last of its most specific rules. Copies in this order therefore keep the application's levels and filters.
        var rules = options.Rules.Where(AppliesToMiddleware).Prepend(new(null, null, options.MinLevel, null));
        foreach (var rule in rules.OrderBy(static rule => rule.CategoryName?.Length).ToList())
        {
            options.Rules.Add(new(rule.ProviderName, Category, rule.LogLevel, (provider, category, level) =>
                Watched.Value is not { IsReplaced: true, IsDefault: false } && (rule.Filter?.Invoke(provider, category, level) ?? true)));
        }
    }

    private static bool AppliesToMiddleware(LoggerFilterRule rule)
    {
        var parts = (rule.CategoryName ?? "").Split('*');
        return Category.StartsWith(parts[0], StringComparison.OrdinalIgnoreCase)
            && (parts.Length == 1 || Category.EndsWith(parts[1], StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>
    /// Notices the problem details that the middleware writes if it has neither a path nor a delegate. Its options then decide what is logged,
    /// and the log filter must not overrule options that the application has passed directly.
    /// </summary>
    internal sealed class DefaultResponseObserver : IProblemDetailsWriter
    {
        public bool CanWrite(ProblemDetailsContext context)
        {
            if (Watched.Value is { } response && context.Exception == response.Error
                && context.AdditionalMetadata == context.HttpContext.Features.Get<IExceptionHandlerFeature>()?.Endpoint?.Metadata)
            {
                response.IsDefault = true;
            }

            return false;
        }

        public ValueTask WriteAsync(ProblemDetailsContext context) => ValueTask.CompletedTask;
    }
}
