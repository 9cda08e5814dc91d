# fish completion for holt. To load it: holt completion fish | source

function __holt_complete
    set -l words (commandline -opc)
    for line in (command $words[1] complete fish -- $words[2..] (commandline -ct) 2>/dev/null)
        if test "$line" = :files
            __fish_complete_path (commandline -ct)
        else
            echo $line
        end
    end
end

complete -c holt -f -a '(__holt_complete)'
